"""The example terminal, examined by `quorate sandbox`."""

import json
import os
import subprocess
import sys

from scripted import PORT_BASE, ROOT


def test_the_example_keeps_every_rule(tmp_path):
    sandbox = [os.environ["QUORATE"], "--output=json", "sandbox", "--strict", f"--port-base={PORT_BASE}"]
    example = [sys.executable, ROOT / "gateway/python/examples/till.py"]
    result = subprocess.run([*sandbox, "--", *example], cwd=tmp_path, stdout=subprocess.PIPE, check=False)
    report = json.loads(result.stdout)
    assert [rule for rule in report["rules"] if rule["result"] != "kept"] == []
    assert report["rules"] and report["passed"] and result.returncode == 0
