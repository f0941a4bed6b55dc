"""The page in a real browser: it opens from a file without console errors or network requests."""

import http.server
import re
import shutil
import subprocess
import threading
from dataclasses import replace
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from features.config.event_labeler import LABELER_DOWNLOAD_COMMAND
from features.evaluate.evaluation import Evaluation, ResultRow
from features.evaluate.events import DescribedEvent
from features.evaluate.metrics import MetricValue
from features.models.events import AnomalyEvent
from features.report.data import ReportData, ReportVideo
from features.report.page import render_page, write_page
from features.report.results import SeedFamily
from features.report.runs import StoredRun, run_entries
from features.report.runs_page import render_table
from features.store.manifest import Manifest
from tests.report.sample import sample, with_persons

pytestmark = pytest.mark.integration

FLAGS = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--hide-scrollbars",
    "--enable-logging=stderr",
]


@pytest.fixture(scope="module")
def chromium() -> str:
    executable = shutil.which("chromium") or shutil.which("chromium-browser")
    if executable is None:
        pytest.skip("no chromium on PATH: the report was not opened in a browser")
    return executable


def browse(chromium: str, folder: Path, address: str, *flags: str) -> subprocess.CompletedProcess[str]:
    command = [chromium, *FLAGS, f"--user-data-dir={folder / 'profile'}", *flags, address]
    return subprocess.run(command, capture_output=True, text=True, encoding="utf-8", timeout=600, check=True)


@pytest.mark.parametrize("data", [sample, with_persons], ids=["boxes", "persons"])
def test_page_opens_from_a_file_without_console_messages(chromium, tmp_path, data):
    write_page(tmp_path / "report.html", data())
    seen = browse(chromium, tmp_path, (tmp_path / "report.html").as_uri(), "--dump-dom")
    assert "CONSOLE" not in seen.stderr
    headings = re.findall(r"<h2>([^<]+)</h2>", seen.stdout)
    assert headings == ["Results", "Curves", "Timeline", "Most unusual events", "Videos", "Details"]


def test_console_messages_are_detected(chromium, tmp_path):
    page = render_page(sample()).replace("</body>", "<script>1</script></body>")
    (tmp_path / "report.html").write_text(page, encoding="utf-8")
    assert "CONSOLE" in browse(chromium, tmp_path, (tmp_path / "report.html").as_uri(), "--dump-dom").stderr


def test_page_makes_no_further_requests(chromium, tmp_path):
    asked = []
    page = render_page(sample()).encode()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.path)
            self.send_response(200)
            self.send_header("Content-Type", "text/html; charset=utf-8")
            self.end_headers()
            self.wfile.write(page)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        browse(
            chromium, tmp_path, f"http://127.0.0.1:{server.server_port}/report.html", "--dump-dom", "--no-proxy-server"
        )
        server.shutdown()
    assert asked == ["/report.html"]


def with_command() -> ReportData:
    return replace(sample(False), names="to label events, run", to_name=LABELER_DOWNLOAD_COMMAND)


@pytest.mark.parametrize(
    ("width", "data"),
    [(1280, partial(sample, False)), (390, partial(sample, False)), (390, with_persons), (390, with_command)],
    ids=["wide", "narrow", "narrow with persons", "narrow with a command"],
)
@pytest.mark.slow
def test_no_horizontal_overflow(chromium, tmp_path, width, data):
    unfold = "document.querySelectorAll('details').forEach(each => { each.open = true; });"
    page = render_with_script(data(), f"{unfold} document.title = 'width ' + document.documentElement.scrollWidth")
    frame = f'<iframe style="width:{width}px;height:900px;border:0" srcdoc="{_quoted(page)}">'
    frame += "</iframe><script>onload = () => document.title = frames[0].document.title</script>"
    (tmp_path / "frame.html").write_text(frame, encoding="utf-8")
    seen = browse(chromium, tmp_path, (tmp_path / "frame.html").as_uri(), "--dump-dom", "--window-size=1400,1000")
    assert f"<title>width {width}</title>" in seen.stdout


def render_with_script(data: ReportData, script: str) -> str:
    """Render the report with an extra script."""
    return with_script(render_page(data), script)


def with_script(page: str, script: str) -> str:
    """Add a script to a page, and remove the content security policy that would block it."""
    page = re.sub(r'<meta http-equiv="Content-Security-Policy"[^>]*>', "", page)
    return page.replace("</body>", f'<script type="module">{script}</script></body>')


def title_after(chromium: str, folder: Path, data: ReportData, script: str) -> str:
    """Return the page title after running a script."""
    (folder / "report.html").write_text(render_with_script(data, script), encoding="utf-8")
    flags = ("--dump-dom", "--virtual-time-budget=9000")
    return re.search(
        r"<title>(.*?)</title>", browse(chromium, folder, (folder / "report.html").as_uri(), *flags).stdout
    )[1]


CLICK_CURVE = """
    const card = document.querySelector('.card'), wanted = 3, slider = card.querySelector('input');
    slider.value = wanted;
    slider.dispatchEvent(new Event('input', {bubbles: true}));
"""
CLICK_EVENT = """
    const button = [...document.querySelectorAll('.moments button')].find(button => button.dataset.at < 4);
    const card = button.closest('.card'), wanted = Number(button.dataset.at);
    button.click();
"""
CHECK_SEEK = """
    const film = card.querySelector('video');
    film.addEventListener('seeked', () => { document.title = film.currentTime === wanted && film.readyState > 1; });
"""


@pytest.mark.parametrize(
    "beside", [False, pytest.param(True, marks=pytest.mark.slow)], ids=["one file", "separate previews"]
)
@pytest.mark.parametrize("act", [CLICK_CURVE, CLICK_EVENT], ids=["on the curve", "on an event"])
def test_click_seeks_the_preview(chromium, tmp_path, beside, act):
    data = sample()
    if beside:
        (tmp_path / "films").mkdir()
        for path, content in data.files.items():
            (tmp_path / path).write_bytes(content)
        data = replace(data, files={})
    assert title_after(chromium, tmp_path, data, act + CHECK_SEEK) == "true"


def test_many_videos_can_be_paged_searched_and_sorted(chromium, tmp_path):
    events = {"net": [DescribedEvent(AnomalyEvent(1, 3, 2, 1.0))]}
    videos = [ReportVideo(f"clip {number}", 9, curves={"net": np.arange(9.0)}, moments=events) for number in range(500)]
    data = ReportData("d", "c", "w", videos=videos, scorers=["net"])
    act = """
        const shown = () => [...document.querySelectorAll('.card:not([hidden]) h3 bdi')].map(name => name.textContent);
        const set = (id, value) => {
          document.getElementById(id).value = value;
          document.getElementById(id).dispatchEvent(new Event('input', {bubbles: true}));
        };
        const first = shown().length;
        set('sort', 'name'); set('find', 'CLIP 49');
        const some = shown();
        set('find', '');
        document.getElementById('more').click();
        document.title = [first, some.length, some[1], shown().length].join();
    """
    assert title_after(chromium, tmp_path, data, act) == "12,11,clip 490,500"


def test_legend_switches_curves(chromium, tmp_path):
    curves = {f"net {number}": np.arange(9.0) for number in range(6)}
    data = ReportData("d", "c", "w", videos=[ReportVideo("clip", 9, curves=curves)], scorers=["net 0"])
    act = """
        const shown = () => [...document.querySelectorAll('.card .line')]
          .filter(line => getComputedStyle(line).display !== 'none').length;
        const entries = document.querySelectorAll('#switches label'), found = [shown()];
        for (const index of [5, 4, 0]) { entries[index].click(); found.push(shown()); }
        document.title = found;
    """
    assert title_after(chromium, tmp_path, data, act) == "4,5,6,5"


def test_a_curve_outside_the_cards_leads_to_its_video(chromium, tmp_path):
    act = """
        const chart = document.querySelector('.example .chart'), box = chart.getBoundingClientRect();
        const entries = history.length;
        chart.dispatchEvent(new MouseEvent('click', {bubbles: true, clientX: box.left + 0.6 * box.width}));
        const card = document.activeElement, seconds = card.querySelector('video').currentTime;
        document.title = [card.dataset.name === chart.dataset.video, seconds.toFixed(1), history.length - entries];
    """
    assert title_after(chromium, tmp_path, sample(), act) == "true,3.0,1"


def test_a_jump_pauses_and_counts_its_video_and_back_returns(chromium, tmp_path):
    act = """
        const link = document.querySelector('#look a[data-video$="6"]'), find = document.getElementById('find');
        const player = document.querySelector(`.card[data-name="${link.dataset.video}"] video`);
        find.value = 'no such video';
        find.dispatchEvent(new Event('input', {bubbles: true}));
        player.muted = true;
        player.play().catch(() => {});
        link.click();
        const seen = [player.paused, document.getElementById('found').value[0]];
        dispatchEvent(new PopStateEvent('popstate', {state: {jump: 0, top: 0}}));
        setTimeout(() => { document.title = [...seen, document.activeElement === link]; }, 50);
    """
    assert title_after(chromium, tmp_path, sample(), act) == "true,1,true"


def test_table_rows_can_be_sorted_and_searched(chromium, tmp_path):
    """The first click sorts in descending order. Undefined metrics always come last."""
    figures = {"first 1": 0.5, "second 2": None, "third 3": 0.25, "fourth 4": 0.75}
    rows = [ResultRow(name, "model", "raw", {"micro_auc": MetricValue(value)}) for name, value in figures.items()]
    root = Manifest("p", "u", "/p", 0.0, config="a.yaml")
    runs = [StoredRun(row.system, "d", "", Evaluation(), {"raw": SeedFamily((row,))}, root) for row in rows]
    act = """
        const order = () => [...document.querySelectorAll('tbody tr:not([hidden]) th > bdi')]
          .map(name => name.textContent.slice(-1)).join('');
        const button = document.querySelector('th.number button'), found = [];
        button.click(); found.push(order());
        button.click(); found.push(order());
        const find = document.querySelector('.find input');
        find.value = 'A.YAML ir'; find.dispatchEvent(new Event('input', {bubbles: true})); found.push(order());
        document.title = found;
    """
    (tmp_path / "runs.html").write_text(with_script(render_table(run_entries(runs), ""), act), encoding="utf-8")
    seen = browse(chromium, tmp_path, (tmp_path / "runs.html").as_uri(), "--dump-dom", "--virtual-time-budget=9000")
    assert "<title>4132,3142,31</title>" in seen.stdout


def _quoted(html: str) -> str:
    return html.replace("&", "&amp;").replace('"', "&quot;")


@pytest.mark.slow
def test_page_renders(chromium, tmp_path):
    write_page(tmp_path / "report.html", sample())
    shot = tmp_path / "shot.png"
    browse(chromium, tmp_path, (tmp_path / "report.html").as_uri(), f"--screenshot={shot}", "--window-size=1280,2000")
    assert shot.stat().st_size > 50_000


# A page that is only dumped is never drawn, so nothing would come into view.
ALL_IN_VIEW = """<script>
    IntersectionObserver = class {
        constructor(report) { this.observe = target => report([{target, isIntersecting: true}]); }
        unobserve() {}
    };
</script>"""
CHECK_EXCERPT = """
    const excerpt = [...document.querySelectorAll('.excerpt')].find(each => each.dataset.times.split(' ')[1] < 4);
    const card = [...document.querySelectorAll('.card')].find(card => card.dataset.name === excerpt.dataset.of);
    const player = excerpt.querySelector('video'), peak = Number(excerpt.dataset.times.split(' ')[1]);
    document.title = player.src === card.querySelector('video').src && player.currentTime === peak;
"""


@pytest.mark.slow
def test_an_event_without_a_clip_plays_from_the_preview(chromium, tmp_path):
    data = sample()
    data = replace(data, videos=[replace(video, clips={}) for video in data.videos])
    page = render_with_script(data, CHECK_EXCERPT).replace("</head>", f"{ALL_IN_VIEW}</head>")
    (tmp_path / "report.html").write_text(page, encoding="utf-8")
    assert "<title>true</title>" in browse(chromium, tmp_path, (tmp_path / "report.html").as_uri(), "--dump-dom").stdout
