"""Three years of a fuel cluster on a shifted clock, as docs/operating/rotation.md describes them: rotation.py PROGRAM

On each day with work, the cluster starts under libfaketime, and a station sells to a new card again and again while the
operator's command runs. The station and an auditor have their own copies of their files, and get new ones only when the
command asks for that. It needs root for a network namespace of its own, and the package faketime.
"""

import csv
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

PROGRAM = str(Path(sys.argv[1]).resolve())
DIR = Path("quorate-cluster")
SERVERS = {"n1": "node", "n2": "node", "n3": "node", "g1": "gateway", "g2": "gateway", "a": "archiver"}
FUEL = """{id: fuel, time_zone: UTC, id_schemes: [{name: PLATE, shapes: ["A{3}9{4}"]}], cards: required,
products: [{id: petrol, name: Petrol}],
rules: [{id: r, from: "2020-01-01T00:00", largest_sale: 9, allow: [{amount: 9, per: week}]}]}"""
# Stands in for `ssh -- HOST sudo -n quorate install -`. The servers notice their new files by themselves.
LOGIN = f'#!/bin/sh\nexec "{PROGRAM}" install - --to "etc/$2"\n'


def quorate(words: str, check: bool = True, typed: str = "") -> subprocess.CompletedProcess[str]:
    ended = subprocess.run([PROGRAM, *words.split()], input=typed, capture_output=True, text=True, check=False)
    assert not (check and ended.returncode), f"{words}: {ended.stdout}{ended.stderr}"
    return ended


def until(holds: Callable[[], bool]) -> None:
    give_up = time.monotonic() + 180
    while not holds():
        assert time.monotonic() < give_up, quorate("admin status", check=False)
        time.sleep(0.5)


def is_ready(machine: str) -> bool:
    try:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        return bool(opener.open(f"http://127.0.0.1:{7600 + list(SERVERS).index(machine)}/ready", timeout=5))
    except OSError:
        return False


def found() -> None:
    text = 'cluster_id = "fuel"\npopulation = 1000\nshards = 2\nprogram = "fuel.yaml"\ndata_dir = "data"\n'
    text += 'operators = [{ names = ["audit"], roles = ["auditor"] }]\n'
    text += 'first_site = { code = "30000001", name = "Station", address = "1 Example Road", type = "01" }\n'
    text += f'archive = {{ place = "{Path("archive").resolve()}", keep_days = 7 }}\n'
    for number, (name, role) in enumerate(SERVERS.items()):
        ports = f"{role}_metrics = {7600 + number}" + f", {role} = {7500 + number}" * (role != "archiver")
        text += f'[[machine]]\naddress = "127.0.0.1"\nname = "{name}"\nssh = "{name}"\nzone = "{name}"\n'
        text += f'roles = ["{role}"]\nports = {{ {ports} }}\n'
    plates = "id\n" + "".join(f"ZZZ{number:04}\n" for number in range(1000))
    for name, content in {"inventory.toml": text, "fuel.yaml": FUEL, "login": LOGIN, "plates.csv": plates}.items():
        Path(name).write_text(content)
    Path("login").chmod(0o700)
    quorate("init inventory.toml")
    quorate("deploy --ssh ./login")
    shutil.copytree(DIR / "terminal", "station")
    shutil.copytree(DIR / "operators/audit", "audit")
    with day(0):
        quorate("open")
        print_cards()
        until(lambda: is_ready("a"))


def print_cards() -> None:
    Path("cards.csv").unlink(missing_ok=True)
    quorate("admin card issue --from plates.csv --csv cards.csv --timeout 60s")


@contextmanager
def day(number: int) -> Iterator[None]:
    os.environ["FAKETIME"] = f"+{number}d"
    print(f"== day {number}", flush=True)
    with open("servers.log", "a") as log:
        commands = [[PROGRAM, role, "--config", f"etc/{name}/{role}.toml"] for name, role in SERVERS.items()]
        servers = [subprocess.Popen(command, stdout=log, stderr=log) for command in commands]
    try:
        until(lambda: number == 0 or all(map(is_ready, SERVERS)))
        yield
    finally:
        for server in servers:
            server.kill()
            server.wait()


class Operator:
    """Counts the commands, and the sales that are made meanwhile."""

    def __init__(self) -> None:
        self.commands = self.sales = 0
        self.failures: list[str] = []

    def rotate(self, words: str = "") -> set[str]:
        """Returns the kinds that wait."""
        ended = threading.Event()
        station = threading.Thread(target=self.sell, args=[ended])
        station.start()
        try:
            rotations = json.loads(quorate(f"pki rotate {words} --ssh ./login -o json").stdout)["rotations"]
            time.sleep(3)
        finally:
            ended.set()
            station.join()
        self.commands += 1
        print(f"quorate pki rotate {words}", *(f"{it['kind']}: {it['waits'] or 'replaced'}" for it in rotations), sep="\n  ")
        quorate("admin status --context audit/context.toml")
        return {it["kind"] for it in rotations if not it["complete"]}

    def sell(self, ended: threading.Event) -> None:
        cards = [row["card"] for row in csv.DictReader(Path("cards.csv").read_text("utf-8-sig").splitlines())]
        while not ended.wait(0.05):
            sale = quorate("sell - --qty 1 --context station/context.toml", check=False, typed=cards[self.sales % len(cards)])
            self.sales += 1
            self.failures += [sale.stdout + sale.stderr] * (sale.returncode != 0)


def secrets() -> set[str]:
    names = ["g1/pepper", "a/backup.key", *(f"g2/{kind}-keys" for kind in ("token", "sealing", "voucher", "card"))]
    return {key for name in names for key in Path("etc", name).read_text().split()} | {(DIR / "ca/ca.key").read_text()}


def has_backup(number: int) -> bool:
    date = time.strftime("%Y-%m-%dT", time.gmtime(time.time() + number * 86400))
    return date in quorate("admin backup list archive --key etc/a/backup.key -o json").stdout


def renew(operator: Operator, number: int) -> None:
    with day(number):
        checked = quorate("admin status --check", check=False)
        assert "certificate expires" in checked.stdout and checked.returncode == 6
        assert not operator.rotate("certificates")
        shutil.copy(DIR / "operators/audit/operator.pem", "audit")


def replace_all_secrets(operator: Operator, first: int) -> None:
    before = secrets()
    with day(first):
        quorate("admin register show -", typed="ZZZ0001")
        assert len(operator.rotate("--all")) == len(before)
        Path("station/ca.pem").write_text(quorate("pki authority export").stdout)
        shutil.copy(DIR / "ca/ca.pem", "audit")
        operator.rotate("--confirm copies,ca-file")
        shutil.copy(DIR / "operators/audit/operator.pem", "audit")
    with day(first + 1):
        assert "authority" not in operator.rotate("--confirm certificates,vouchers")
        print_cards()
        assert len(operator.rotate("--confirm cards")) == len(before) - 1
    # Pruning counts its days back from the second newest backup.
    with day(first + 40):
        until(lambda: has_backup(first + 40))
    with day(first + 60):
        until(lambda: has_backup(first + 60))
    with day(first + 75):
        until(lambda: not has_backup(first))
        assert not operator.rotate()
        assert "pepper that is retired" in quorate("admin audit person -", typed="ZZZ0001").stderr
    assert len(secrets()) == len(before) and not secrets() & before


def main() -> None:
    assert shutil.which("faketime"), "it needs the package faketime"
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    os.environ.pop("QUORATE_DIR", None)
    os.environ.update(LD_PRELOAD="/usr/$LIB/faketime/libfaketimeMT.so.1", FAKETIME="+0d", FAKETIME_DONT_FAKE_MONOTONIC="1")
    os.environ.update(QUORATE_CONTEXT=str(DIR / "context.toml"))
    found()
    operator = Operator()
    renew(operator, 340)
    replace_all_secrets(operator, 500)
    for_secrets = operator.commands - 1
    renew(operator, 840)
    with day(1096):
        assert not operator.rotate()
        until(lambda: quorate("admin status --check", check=False).returncode == 0)
        quorate("recover --rehearse")
    print(f"{for_secrets} commands replaced every secret; {len(operator.failures)} of {operator.sales} sales failed")
    assert operator.sales and not operator.failures, operator.failures[:3]


if __name__ == "__main__":
    if sys.argv[2:] != ["--inside"]:
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B", __file__, PROGRAM, "--inside"])
    with tempfile.TemporaryDirectory() as place:
        os.chdir(place)
        main()
