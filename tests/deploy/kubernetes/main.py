"""Runs docs/operating/containers.md on a complete Kubernetes, which lives in namespaces of its own on this machine.

This file prepares the tools, the images and the files. scenario.py then runs inside the namespaces.

Usage: make test-kubernetes [PROGRAM=PATH] [OLD=PATH]
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import images
from support import ROOT, need, provided, run, sandbox

HERE = Path(__file__).resolve().parent
SCENARIO = HERE / "scenario.py"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--new", type=Path, required=True, help="today's binary")
    parser.add_argument("--old", type=Path, required=True, help="the binary of the last release")
    parser.add_argument("--released", required=True, help="the commit of the last release, for its chart")
    arguments = parser.parse_args()
    need(nft="nftables", gcc="gcc", openssl="openssl", jq="jq")
    if not Path("/sys/fs/cgroup/memory").is_dir():
        sys.exit("cannot run: it needs cgroup v1")
    search_path = [provided("kubernetes"), provided("minio").parent]
    tools = Path(run(HERE / "machines/tools.sh", stderr=None, timeout=1800))
    search_path += [tools / "bin", tools / "usr/bin"]

    signal.signal(signal.SIGHUP, lambda *_: sys.exit("the terminal was closed"))
    with sandbox() as state:
        for release, binary in [("old", arguments.old), ("new", arguments.new)]:
            run("install", "-D", "--strip", binary, state / release / "quorate")
        images.build(state)
        run(
            "git",
            "-C",
            ROOT,
            "archive",
            "--output",
            state / "released.tar",
            arguments.released,
            "deploy/helm",
            "deploy/monitoring",
        )
        run("tar", "-xf", "released.tar", cwd=state)
        shutil.copy(ROOT / "deploy/helm/secrets.sh", state / "deploy/helm")
        # Nothing else is inherited, so that no command finds the caller's cluster, proxy or credentials.
        variables = {
            "PATH": ":".join(map(str, [state / "bin", *search_path, os.environ["PATH"]])),
            "PYTHONPATH": str(HERE.parent / "packaging"),
            "LANG": "C.UTF-8",
            "HOME": str(state),
            "TMPDIR": str(state),
            "KUBECONFIG": str(state / "kubeconfig"),
            "STATE": str(state),
            "TOOLS": str(tools),
        }
        return run_scenario(variables)


def run_scenario(variables: dict[str, str]) -> int:
    """Returns only when all its processes have ended. If this process is killed, they end too."""
    isolated = ["setpriv", "--pdeathsig", "TERM", str(HERE / "machines/isolate.sh")]
    scenario = subprocess.Popen([*isolated, sys.executable, "-B", str(SCENARIO)], env=variables, start_new_session=True)
    try:
        return scenario.wait()
    finally:
        scenario.terminate()
        scenario.wait()


if __name__ == "__main__":
    sys.exit(main())
