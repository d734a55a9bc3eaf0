"""Builds gateway/python through its source distribution, and installs the wheel with pytest into a new environment.

"$(.ci/need python-package)" install_wheel.py DIRECTORY
"""

import subprocess
import sys
import venv
from pathlib import Path

PROJECT = Path(__file__).resolve().parents[3] / "gateway/python"


def run(*arguments):
    subprocess.run([sys.executable, "-m", *arguments], check=True)


environment = Path(sys.argv[1]).resolve()
venv.create(environment, symlinks=True)
run("build", "--no-isolation", "--outdir", environment / "dist", PROJECT)
[wheel] = environment.glob("dist/*.whl")
offline = ["--no-index", "--find-links", Path(sys.prefix) / "wheels", "--disable-pip-version-check"]
run("pip", "--python", environment / "bin/python", "install", "--quiet", "--no-compile", *offline, wheel, "pytest")
