"""The operator's machine, which runs the named blocks of the manual in a copy of deploy/helm."""

import contextlib
import json
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from install import blocks
from kubectl import Json, is_ready, pods
from kubernetes import STATE
from support import ROOT, attempt, run, wait_until

BLOCKS = blocks("sh", ROOT / "docs/operating/upgrading.md") | blocks("sh", ROOT / "docs/operating/containers.md")
SHELL = ["bash", "-euo", "pipefail", "-c"]
# The gateways' address in the sample inventory.
OUTSIDE_HOST = "gateway.example.org"


def use_binary(release: str) -> None:
    """Makes `quorate` the "old" or the "new" binary."""
    (STATE / "bin").unlink(missing_ok=True)
    (STATE / "bin").symlink_to(release)


def use_directory(name: str) -> None:
    os.environ |= {"QUORATE_DIR": name, "QUORATE_CONTEXT": f"{name}/context.toml"}


def follow(block: str, **options: Any) -> str:
    """Runs a block, and returns its output."""
    return str(run(*SHELL, BLOCKS[block], **options))


@contextlib.contextmanager
def in_another_terminal(block: str) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a block meanwhile. `output` returns what it has printed."""
    with (STATE / f"log/{block}.log").open("w") as log:
        process = subprocess.Popen([*SHELL, BLOCKS[block]], stdout=log, stderr=log, start_new_session=True)
    try:
        yield process
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def output(block: str) -> str:
    return (STATE / f"log/{block}.log").read_text()


def edit(file: str | Path, old: str, new: str) -> None:
    text = Path(file).read_text()
    assert old in text, f"{file} lacks {old!r}:\n{text}"
    Path(file).write_text(text.replace(old, new, 1))


def append(file: str, text: str) -> None:
    Path(file).write_text(Path(file).read_text() + text)


def admin(*words: str) -> Json:
    return dict(json.loads(run("quorate", "--output", "json", "--timeout", "60s", "admin", *words)))


def wait_until_healthy() -> None:
    wait_until("all pods are ready", lambda: all(map(is_ready, pods().values())))
    wait_until("the cluster is healthy", lambda: attempt("quorate", "admin", "status", "--check").returncode == 0)
