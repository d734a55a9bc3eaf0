"""The pause that an overloaded gateway asks for in the answer to a sale."""

import time
from collections.abc import Iterable

from quorate import _limits as limits
from quorate._connection import Call


class Pause:
    """Holds back checks, sales and uploads. Threads may share it. A wait that is too long raises `UnavailableError`."""

    def __init__(self) -> None:
        self._customers_until = self._uploads_until = 0.0

    def note(self, headers: Iterable[tuple[str, str | bytes]]) -> None:
        """Reads the headers of an answer."""
        milliseconds = dict(headers).get("quorate-pause-ms", "")
        if milliseconds.isdigit():
            now, seconds = time.monotonic(), min(int(milliseconds) / 1000, limits.PAUSE_SECONDS_MAX)
            self._customers_until, self._uploads_until = now + seconds, now + limits.UPLOAD_PAUSE_FACTOR * seconds

    def note_rejected_customer(self, retry_after: float) -> None:
        """The connection holds all calls back for the delay itself."""
        seconds = limits.UPLOAD_PAUSE_FACTOR * min(retry_after, limits.PAUSE_SECONDS_MAX)
        self._uploads_until = max(self._uploads_until, time.monotonic() + seconds)

    def wait_for_customer(self, call: Call) -> None:
        call.wait_out_overload(lambda: self._customers_until)

    def wait_for_upload(self, call: Call) -> None:
        call.wait_out_overload(lambda: self._uploads_until)
