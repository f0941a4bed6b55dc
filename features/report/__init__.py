"""Run reports: the HTML page with its charts and previews, and the text summary."""
