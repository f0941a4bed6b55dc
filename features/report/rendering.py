"""Jinja template rendering. All values are HTML-escaped and made printable, and known folders are hidden."""

import base64
import hashlib
from collections.abc import Iterable
from functools import cache
from importlib.resources import files
from typing import Any

import jinja2
from markupsafe import Markup

from features.report.page_paths import FolderFilter
from features.utils.text import formatting


def render_template(name: str, paths: object = (), video_ids: Iterable[str] = (), **values: Any) -> str:
    """Render a template, with the style sheet inlined.

    Templates may include `script`. The content security policy allows it by its digest and blocks all other scripts.
    `paths` holds, at any depth, the paths that the page's messages may name; see `FolderFilter`, also for `video_ids`.
    """
    css, script = (Markup(_read_resource(name)) for name in ("style.css", "page.js"))  # noqa: S704 (packaged files)
    digest = "sha256-" + base64.b64encode(hashlib.sha256(script.encode()).digest()).decode("ascii")
    template = _jinja_environment().get_template(name)
    hide_folders = FolderFilter(paths, video_ids)
    return template.render(css=css, script=script, script_digest=digest, hide_folders=hide_folders, **values)


@cache
def _jinja_environment() -> jinja2.Environment:
    environment = jinja2.Environment(
        loader=jinja2.FunctionLoader(_read_resource),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        finalize=_make_printable,
    )
    environment.filters |= {
        "percent": formatting.format_percent,
        "count": formatting.format_count,
        "duration": formatting.format_duration,
        "size": formatting.format_size,
        "seek": _seek_time,
    }
    return environment


def _seek_time(seconds: float) -> str:
    """Format a time just after the start of a frame, since a player shows the previous frame until then."""
    return f"{seconds + 0.002:.3f}"


def _make_printable(value: Any) -> Any:
    return formatting.printable(value, keep="\n") if isinstance(value, str) and not isinstance(value, Markup) else value


def _read_resource(name: str) -> str:
    return (files("features.report") / "templates" / name).read_text(encoding="utf-8")
