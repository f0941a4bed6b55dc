"""Text for people and programs: formatting, quoting, and URLs without their passwords."""
