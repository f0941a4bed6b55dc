"""A run's events and outages. Their complete `table` gives the page's cards, the `alarm_status` and the `files`.

`visits` reads the activity at unusual hours.
"""
