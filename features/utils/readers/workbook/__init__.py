"""Spreadsheets as they are displayed. `reader` uses python-calamine, and the others add what that does not return.

grid  a sheet's values, errors and merged cells
xlsx  error cells and formulas without a value in Excel's XML
ods   the same in OpenDocument, and its merged cells
"""
