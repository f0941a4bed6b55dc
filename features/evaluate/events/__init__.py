"""From scores to events and alarms.

`ranking` finds the top events, which `descriptions` and `object_names` put into words. `alarms` is the rule for an
alarm, and `timelines` applies it across a recorder's files.
"""
