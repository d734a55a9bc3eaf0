"""The small files of a terminal: reading them with clear errors, and writing them durably."""

import logging
import os
import re
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509

from quorate import _limits as limits
from quorate._errors import ContextError

_log = logging.getLogger("quorate")


def read_text(path: Path) -> str:
    """Reads UTF-8, or UTF-16 with a byte order mark, as editors on Windows save it."""
    try:
        with path.open("rb") as file:
            data = file.read(limits.FILE_BYTES_MAX + 1)
    except OSError as error:
        raise ContextError(f"{path}: cannot be read: {error.strerror}") from None
    if len(data) > limits.FILE_BYTES_MAX:
        raise ContextError(f"{path}: has more than {limits.FILE_BYTES_MAX} bytes")
    try:
        return data.decode("utf-16" if data.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig")
    except UnicodeDecodeError:
        raise ContextError(f"{path}: save it as UTF-8") from None


def read_key(path: Path) -> bytes:
    """Reads 32 bytes, written as 64 hexadecimal digits."""
    text = read_text(path).strip()
    if not re.fullmatch("[0-9a-fA-F]{64}", text):
        raise ContextError(f"{path}: a key must be 64 hexadecimal digits")
    return bytes.fromhex(text)


def read_secret_key(path: Path) -> bytes:
    """As `read_key`, but refuses a file that other users can read. A file of root may be readable for its group."""
    key = read_key(path)
    status = path.stat()
    if os.name == "posix" and status.st_mode & (0o037 if status.st_uid == 0 else 0o077):
        raise ContextError(f"{path}: other users can read this secret; run `chmod 600` on it, and replace it if they may have")
    return key


def read_authorities(path: Path) -> bytes:
    """Reads one or more certificates as PEM, and warns if the last of them ends soon."""
    pem = read_text(path).encode()
    try:
        end = max(it.not_valid_after_utc for it in x509.load_pem_x509_certificates(pem))
    except ValueError:
        raise ContextError(f"{path}: is not a certificate in PEM") from None
    left = end - datetime.now(UTC)
    if left <= timedelta(days=limits.EXPIRY_WARNING_DAYS):
        verb = "expires" if left > timedelta() else "expired"
        _log.warning("%s: the certificate authority %s on %s; ask the operator for the new file", path, verb, end.date())
    return pem


def write_durably(path: Path, data: bytes) -> None:
    """Writes a file that only its owner can read. After a crash, it is complete or absent."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        descriptor, unfinished = tempfile.mkstemp(dir=path.parent)
        with open(descriptor, "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(descriptor)
        os.replace(unfinished, path)
        _sync_directory(path.parent)
    except OSError as error:
        raise ContextError(f"{path}: cannot be written: {error.strerror}") from None


def _sync_directory(path: Path) -> None:
    """Makes the names in a directory durable. Windows has no such call."""
    if os.name == "posix":
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
