"""Parses HTML reports."""

import re
from html.parser import HTMLParser

from tests.support.lab import Lab


def page_text(lab: Lab) -> str:
    """Return the visible text of the report, without tags and images."""
    html = (lab.folder / "work" / "report.html").read_text(encoding="utf-8").partition("<body>")[2]
    return " ".join(re.sub(r"<[^>]*>", "", html).split())


VOID = {"meta", "link", "img", "br", "hr", "input"}


class Page(HTMLParser):
    """The tags and text of a page. Parsing fails if tags are not properly nested."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.open: list[str] = []
        self.tags: list[tuple[str, dict[str, str | None]]] = []
        self.text = ""
        self.feed(html)
        assert self.open == []

    def handle_starttag(self, tag, attrs):
        self.tags.append((tag, dict(attrs)))
        if tag not in VOID:
            self.open.append(tag)

    def handle_startendtag(self, tag, attrs):
        self.tags.append((tag, dict(attrs)))

    def handle_endtag(self, tag):
        assert self.open.pop() == tag

    def handle_data(self, data):
        self.text += data

    def all(self, tag: str) -> list[dict[str, str | None]]:
        return [attributes for name, attributes in self.tags if name == tag]
