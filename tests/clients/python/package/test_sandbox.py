"""The example terminal, examined by `quorate sandbox`."""

import json
import os
import subprocess
import sys

from scripted import PORT_BASE, ROOT


def test_the_example_keeps_every_rule(tmp_path):
    sandbox = [os.environ["QUORATE"], "--output=json", "sandbox", f"--port-base={PORT_BASE}"]
    example = [sys.executable, ROOT / "gateway/python/examples/till.py"]
    result = subprocess.run([*sandbox, "--", *example], cwd=tmp_path, stdout=subprocess.PIPE, check=False)
    report = json.loads(result.stdout)
    assert [rule for rule in report["rules"] if rule["result"] != "kept"] == []
    assert report["rules"] and report["passed"] and result.returncode == 0


def results_with_json(directory, *options):
    # The example has one gateway, and sells nothing on paper.
    scenes = "sale,denial,lost-answer,undone-sale,expired-session,overload,look-ups,late-answer"
    sandbox = [os.environ["QUORATE"], "--output=json", "sandbox", f"--play={scenes}"]
    terminal = [sys.executable, ROOT / "tests/clients/python/package/json_terminal.py", *options]
    command = [*sandbox, f"--port-base={PORT_BASE}", "--", *terminal]
    report = json.loads(subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, check=False).stdout)
    return {result: {it["rule"] for it in report["rules"] if it["result"] == result} for result in ("kept", "broken")}


def test_a_terminal_with_json_is_examined(tmp_path):
    results = results_with_json(tmp_path)
    assert results["broken"] == set()
    assert results["kept"] >= {"obeys-undone", "renews-session", "waits-after-overload", "awaits-late-answer"}
    assert results["kept"] >= {"sets-deadlines", "obeys-denial", "no-paper-past-limit", "same-id-on-retry", "ledger-matches"}


def test_a_retry_with_a_new_request_id_after_a_lost_answer_is_found(tmp_path):
    assert results_with_json(tmp_path, "--careless")["broken"] == {"same-id-on-retry", "ledger-matches"}
