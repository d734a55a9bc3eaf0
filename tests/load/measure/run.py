"""The raw results of one binary on one machine."""

import hashlib
import json
import os
import re
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

# Marks a finished step, and holds its date.
FINISHED = "finished"
WITHOUT_PGO = "This binary was built without [profile-guided optimisation](../benchmarks.md#the-binary-of-a-package). "


@dataclass(frozen=True)
class Run:
    program: Path
    # Whether the binary was built with profile-guided optimisation.
    has_pgo: bool
    machine: str
    # Has a directory for each step.
    directory: Path

    @classmethod
    def of(cls, program: Path, has_pgo: bool, parent: Path) -> "Run":
        machine = describe_machine()
        name = hashlib.sha256(program.read_bytes() + machine.encode()).hexdigest()[:12]
        return cls(program, has_pgo, machine, parent / name)

    def has(self, step: str) -> bool:
        return (self.directory / step / FINISHED).exists()

    def finish(self, step: str) -> None:
        (self.directory / step / FINISHED).write_text(datetime.now(UTC).date().isoformat())

    def report(self, step: str) -> Any:
        return read_report(self.directory / step)

    def stamp(self, steps: Iterable[str]) -> str:
        """Says when, what and where. The binary names its own commit, which need not be that of the checkout."""
        date = max((self.directory / step / FINISHED).read_text() for step in steps)
        binary = json.loads(subprocess.check_output([self.program, "version", "-o", "json"]))
        caveat = "" if self.has_pgo else WITHOUT_PGO
        return (
            f"Measured on {date} with version {binary['version']} (commit {binary['commit']}), by `make measure`. "
            f"The cluster and its load shared {self.machine}.\n{caveat}See [the methods](../benchmarks.md)."
        )


def read_report(directory: Path) -> Any:
    """Each tool writes one JSON file."""
    [path] = directory.glob("*.json")
    return json.loads(path.read_text())


def describe_machine() -> str:
    processor = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") >> 30
    return f"{os.cpu_count()} cores ({processor[1] if processor else os.uname().machine}) and {memory_gib} GiB of memory"
