"""Reading ahead in a thread, so that a network does not wait for its input."""

from collections.abc import Generator, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager


def prefetch[AnyItem](items: Generator[AnyItem]) -> Generator[AnyItem]:
    """Yield the same items, prefetching the next one in a background thread."""
    with start_prefetch(items) as prefetched:
        yield from prefetched


@contextmanager
def start_prefetch[AnyItem](items: Generator[AnyItem]) -> Iterator[Iterator[AnyItem]]:
    """Like `prefetch`, but start on the first item at once, before it is requested."""

    def results(pending: Future[AnyItem | None]) -> Iterator[AnyItem]:
        while (item := pending.result()) is not None:
            pending = thread.submit(next, items, None)
            yield item

    with ThreadPoolExecutor(1) as thread:
        try:
            yield results(thread.submit(next, items, None))
        finally:
            thread.submit(items.close).result()
