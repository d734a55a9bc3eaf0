"""The two places of the archive in recovery.py: a directory, and a bucket of MinIO."""

import contextlib
import http.client
import subprocess
import threading
from abc import ABC, abstractmethod
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from xml.etree import ElementTree

from package import Machine
from support import get, run, wait_until

# The address of the suite itself in the machines' network.
HOST = "10.89.7.1"
MOUNT = "/var/lib/quorate-archive"
BUCKET, PREFIX = "backups", "national"
MINIO = "127.0.0.1:9000"
FRONT_PORT = 9001
ACCESS_KEY, SECRET_KEY = "test-key", "test-secret"


class Place(ABC):
    """An archive. A name is a folder, a slash, and a file."""

    # As the machines name it, and as the suite does.
    for_machines: str
    for_suite: str
    # Options of `podman run` for a machine that uses it.
    mounts: tuple[str, ...] = ()
    # Only the archiver's user and root can read it.
    needs_root = False

    def variables(self, *, on_machine: bool) -> dict[str, str]:
        """The environment of a command that uses it."""
        return {}

    @abstractmethod
    def names(self, folder: str) -> list[str]:
        """The files of a folder, the oldest first."""

    @abstractmethod
    def read(self, name: str) -> bytes: ...

    @abstractmethod
    def overwrite(self, name: str, content: bytes) -> None: ...

    @abstractmethod
    def delete(self, name: str) -> None: ...

    @abstractmethod
    def unwritten_by(self, machine: Machine) -> contextlib.AbstractContextManager[None]:
        """Makes sure that the machine writes nothing meanwhile."""


class Directory(Place):
    for_machines = MOUNT
    needs_root = True

    def __init__(self, path: Path) -> None:
        path.mkdir()
        self.path = path
        self.for_suite = str(path)
        self.mounts = ("--volume", f"{path}:{MOUNT}")

    def names(self, folder: str) -> list[str]:
        files = [file for file in (self.path / folder).iterdir() if file.suffix != ".new"]
        return [f"{folder}/{file.name}" for file in sorted(files, key=lambda file: file.stat().st_mtime_ns)]

    def read(self, name: str) -> bytes:
        return (self.path / name).read_bytes()

    def overwrite(self, name: str, content: bytes) -> None:
        (self.path / name).write_bytes(content)

    def delete(self, name: str) -> None:
        (self.path / name).unlink()

    @contextlib.contextmanager
    def unwritten_by(self, machine: Machine) -> Iterator[None]:
        machine.run(f"mount -o remount,bind,ro {MOUNT}")
        assert "Read-only file system" in machine.run(f"touch {MOUNT}/probe", code=1)
        yield
        machine.run(f"mount -o remount,bind,rw {MOUNT}")


class Front(ThreadingHTTPServer):
    """Passes the machines' requests on to MinIO, and notes the sender and the method of each."""

    def __init__(self) -> None:
        # The bridge has its address only while a machine runs. This network namespace has no other interface.
        super().__init__(("0.0.0.0", FRONT_PORT), Relay)
        self.requests: list[tuple[str, str]] = []


class Relay(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Front

    def handle(self) -> None:
        # Machines are destroyed in the middle of a request.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def relay(self) -> None:
        self.server.requests.append((self.client_address[0], self.command))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.closing(http.client.HTTPConnection(MINIO, timeout=60)) as store:
            store.request(self.command, self.path, body or None, dict(self.headers))
            answer = store.getresponse()
            content = answer.read()
        self.send_response_only(answer.status)
        for name, value in answer.getheaders():
            if name.lower() not in ("connection", "transfer-encoding", "content-length"):
                self.send_header(name, value)
        self.send_header("Content-Length", answer.getheader("Content-Length", str(len(content))))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = relay


class Bucket(Place):
    for_machines = for_suite = f"s3://{BUCKET}/{PREFIX}"

    def __init__(self, front: Front, scratch: Path) -> None:
        self.front = front
        self.body = scratch / "body"

    def variables(self, *, on_machine: bool) -> dict[str, str]:
        endpoint = f"http://{HOST}:{FRONT_PORT}" if on_machine else f"http://{MINIO}"
        return {"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}

    def request(self, target: str, *options: str | Path) -> str:
        curl = ["curl", "--disable", "--silent", "--show-error", "--fail-with-body", "--noproxy", "*"]
        curl += ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{ACCESS_KEY}:{SECRET_KEY}"]
        curl += ["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--header", "content-type: application/octet-stream"]
        return str(run(*curl, *options, f"http://{MINIO}/{BUCKET}/{target}"))

    def names(self, folder: str) -> list[str]:
        listed = ElementTree.fromstring(self.request(f"?list-type=2&prefix={PREFIX}%2F{folder}%2F"))
        assert listed.findtext("{*}IsTruncated") == "false"
        files = sorted((it.findtext("{*}LastModified", ""), it.findtext("{*}Key", "")) for it in listed.findall("{*}Contents"))
        return [key.removeprefix(f"{PREFIX}/") for _, key in files]

    def read(self, name: str) -> bytes:
        self.request(f"{PREFIX}/{name}", "--output", self.body)
        return self.body.read_bytes()

    def overwrite(self, name: str, content: bytes) -> None:
        self.body.write_bytes(content)
        self.request(f"{PREFIX}/{name}", "--request", "PUT", "--data-binary", f"@{self.body}")

    def delete(self, name: str) -> None:
        self.request(f"{PREFIX}/{name}", "--request", "DELETE")

    @contextlib.contextmanager
    def unwritten_by(self, machine: Machine) -> Iterator[None]:
        first = len(self.front.requests)
        yield
        requests = self.front.requests[first:]
        methods = [method for sender, method in requests if sender == machine.address]
        assert methods and set(methods) <= {"GET", "HEAD"}, methods
        assert any(method == "PUT" for _, method in requests), "the archiver's writes were not counted"
        print(f"{len(methods)} requests from {machine.name}, all of them reads")


@contextlib.contextmanager
def open_place(kind: str, scratch: Path, minio: Path | None) -> Iterator[Place]:
    if kind == "directory":
        yield Directory(scratch / "archive")
        return
    # It looks for no updates, reports to nobody, and has no console.
    variables = {"HOME": str(scratch), "MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY}
    variables |= {f"MINIO_{name}": "off" for name in ["UPDATE", "CALLHOME_ENABLE", "BROWSER"]}
    command = [str(minio), "server", "objects", "--quiet", "--address", MINIO]
    with Front() as front, subprocess.Popen(command, cwd=scratch, env=variables, stdin=subprocess.DEVNULL) as server:
        threading.Thread(target=front.serve_forever, daemon=True).start()
        try:
            wait_until("MinIO serves", lambda: get(f"http://{MINIO}/minio/health/cluster") is not None)
            bucket = Bucket(front, scratch)
            bucket.request("", "--request", "PUT")
            yield bucket
        finally:
            server.kill()
            front.shutdown()
