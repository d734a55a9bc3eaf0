"""Builds gateway/python through its source distribution, and installs the wheel with pytest and gunicorn into a new environment.

Run it with the Python of `.ci/need python-package`.
"""

import argparse
import subprocess
import sys
import venv
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[4] / "gateway/python"


def run(*arguments):
    subprocess.run([sys.executable, "-m", *arguments], check=True)


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("directory", type=Path)
parser.add_argument("--wheel", help="installs this wheel, and builds none")
parser.add_argument("--beside", action="append", default=[], help="a further requirement, such as protobuf==5.29.1")
options = parser.parse_args()

environment, wheel = options.directory.resolve(), options.wheel
venv.create(environment, symlinks=True)
if wheel is None:
    run("build", "--no-isolation", "--outdir", environment / "dist", PROJECT)
    [wheel] = environment.glob("dist/*.whl")
offline = ["--no-index", "--find-links", Path(sys.prefix) / "wheels", "--disable-pip-version-check"]
packages = [wheel, "pytest", "gunicorn", *options.beside]
run("pip", "--python", environment / "bin/python", "install", "--quiet", "--no-compile", *offline, *packages)
