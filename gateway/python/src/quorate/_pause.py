"""The pauses that an overloaded gateway asks for in the headers of an answer."""

import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import cast

import grpc

from quorate import _limits as limits
from quorate._call import Call
from quorate._failure import judge

Headers = Iterable[tuple[str, str | bytes]]


class Pause:
    """Holds back checks, sales and uploads. Threads may share it. A wait that is too long raises `UnavailableError`."""

    def __init__(self) -> None:
        self._customers_until = self._uploads_until = 0.0

    @property
    def holds_uploads(self) -> bool:
        return time.monotonic() < max(self._customers_until, self._uploads_until)

    def note(self, headers: Headers) -> None:
        """Reads the headers of the answer to a sale, or those of a rejection."""
        now, values = time.monotonic(), dict(headers)
        pause = min(_seconds(values.get("quorate-pause-ms", "")), limits.PAUSE_SECONDS_MAX)
        self._customers_until = max(self._customers_until, now + pause)
        self._uploads_until = now + min(_seconds(values.get("quorate-upload-pause-ms", "")), limits.UPLOAD_PAUSE_SECONDS_MAX)

    @contextmanager
    def noting_rejection(self) -> Iterator[None]:
        """Notes the headers of an attempt that fails with `OVERLOADED`."""
        try:
            yield
        except grpc.RpcError as error:
            if judge(error, gateway="").error.reason == "OVERLOADED":
                self.note(cast("Headers", error.trailing_metadata() or ()))
            raise

    def wait_for_customer(self, call: Call) -> None:
        call.wait_out_overload(lambda: self._customers_until)

    def wait_for_upload(self, call: Call) -> None:
        call.wait_out_overload(lambda: max(self._customers_until, self._uploads_until))


def _seconds(milliseconds: str | bytes) -> float:
    return int(milliseconds) / 1000 if milliseconds.isdigit() else 0.0
