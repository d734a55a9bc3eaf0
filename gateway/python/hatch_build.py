"""Generates `quorate.v1` from the contract when a wheel is built, and puts the contract into the source distribution.

As a script, it only generates, for editors and type checkers.
"""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

PROJECT = Path(__file__).resolve().parent
# A source distribution has its own copy of what it needs from the repository.
ROOT = PROJECT if (PROJECT / "PKG-INFO").exists() else PROJECT.parents[1]
CONTRACT = sorted(ROOT.glob("proto/quorate/v1/*.proto"))


class ContractHook(BuildHookInterface[Any]):
    """Hatch runs this before it collects the files."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if self.target_name == "sdist":
            build_data["force_include"] |= {
                str(file): file.relative_to(ROOT).as_posix() for file in (*CONTRACT, ROOT / "LICENSE")
            }
        else:
            generate()
            if ROOT != PROJECT:
                build_data["extra_metadata"][str(ROOT / "LICENSE")] = "LICENSE"


def generate() -> None:
    """Writes the messages, the stubs and their types into the package."""
    if not CONTRACT:
        raise FileNotFoundError(f"{ROOT} has no proto/quorate/v1: build from the whole repository, or from a source distribution")
    source = PROJECT / "src"
    package = source / "quorate" / "v1"
    shutil.rmtree(package, ignore_errors=True)
    outputs = [
        f"--python_out={source}",
        f"--grpc_python_out={source}",
        f"--mypy_out=quiet:{source}",
        f"--mypy_grpc_out=quiet:{source}",
    ]
    protoc = [sys.executable, "-m", "grpc_tools.protoc", f"--proto_path={ROOT / 'proto'}"]
    # protoc looks for its plugins on the PATH, and the environment may not be activated.
    path = os.pathsep.join([sysconfig.get_path("scripts"), *os.get_exec_path()])
    subprocess.run([*protoc, *outputs, *CONTRACT], env=os.environ | {"PATH": path}, check=True)
    (package / "__init__.py").write_text('"""The messages and services of the contract. Generated."""\n')
    for module in package.glob("*_pb2.py"):
        _allow_older_protobuf(module)


def _allow_older_protobuf(module: Path) -> None:
    """Removes the check that refuses every protobuf that is older than the generator.

    The module only hands a serialized descriptor to functions that all versions in `dependencies` have, and those are tested.
    """
    check = r"^_runtime_version\.ValidateProtobufRuntimeVersion\([^)]*\)\n"
    text, removed = re.subn(check, "", module.read_text("utf-8"), flags=re.MULTILINE)
    if removed != 1:
        raise RuntimeError(f"{module}: this generator checks the version of protobuf in an unknown way")
    module.write_text(text, "utf-8")


if __name__ == "__main__":
    generate()
