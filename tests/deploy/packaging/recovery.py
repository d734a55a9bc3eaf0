"""Follows docs/operating/recovery.md from the package: rehearses, damages the archive, destroys all machines, and recovers.

Three machines run a fuel program with cards, while a terminal and tills in Chromium sell. A fourth is the operator's. Times are
printed, and never checked.

Usage: python3 tests/deploy/packaging/recovery.py PROGRAM [directory|bucket]
"""

import argparse
import contextlib
import csv
import io
import itertools
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any, TypeVar

from install import CONTEXT, USER, as_user, blocks, prepare, prepare_servers
from package import Machine
from recovery_places import HOST, Place, open_place
from recovery_sales import Load, Tills, open_tills
from support import DENIED, PATIENCE_SECONDS, ROOT, attempt, get, inspect, need, passed, provided, run, sandbox

T = TypeVar("T")

KINDS = ["directory", "bucket"]
SITES, TILLS_PER_SITE, OPEN_TILLS = 1200, 3, 2
VEHICLES, BUYERS = 10_000, 20
PROVE_EVERY_SECONDS = 2
POLL_SECONDS = 0.25
TILLS_PORT = 7470
# Exit codes of a sale without an answer.
UNANSWERED = (4, 5)

NETWORK, BRIDGE = "10.89.7.0/24", "podman1"
ADDRESSES = {"a.example.org": "10.89.7.11", "b.example.org": "10.89.7.12", "c.example.org": "10.89.7.13"}
DESK_ADDRESS = "10.89.7.10"
GATEWAY, ARCHIVER = "a.example.org", "c.example.org"
ARCHIVER_BUNDLE = "quorate-cluster/machines/c"
PLATES = [f"CAB{number:04}" for number in range(VEHICLES)]
STOLEN = PLATES[BUYERS]

# lk-fuel-2026 has odd and even days, so that half of the sales would be denied after midnight.
PROGRAM = """
id: fuel
time_zone: Asia/Colombo
id_schemes: [{name: LK-PLATE, shapes: ["A{2,3}9{4}"]}]
cards: required
unit: L
decimals: 3
products: [{id: petrol, name: Petrol}]
classes: [lorry]
rules: [{id: weekly, from: "2020-01-01T00:00", largest_sale: 200, allow: [{for: [lorry], amount: 2000, per: week}]}]
"""
INVENTORY = """
cluster_id = "national"
population = 100_000
program = "fuel.yaml"
sites = "stations.csv"
register = "vehicles.csv"
gateway_addresses = ["{gateway}:7400"]
first_site = {{ code = "10000000", name = "Depot", address = "1 Example Road, Colombo", type = "01" }}
tills = {{ url = "http://localhost:{tills_port}", proxies = ["{host}"] }}
operators = [{{ names = ["desk-1"], roles = ["support"] }}]
archive = {{ place = "{place}", keep_days = 35 }}
machine = [
    {{ address = "a.example.org", zone = "a", roles = ["node", "gateway"] }},
    {{ address = "b.example.org", zone = "b", roles = ["node"] }},
    {{ address = "c.example.org", zone = "c", roles = ["node", "archiver"] }},
]
"""

# The contexts of the first day.
OPERATOR, HELP_DESK, TERMINAL = "context.toml", "operators/desk-1/context.toml", "terminal/context.toml"


def poll(what: str, condition: Callable[[], T | None]) -> T:
    """As `wait_until`, but often enough for a measurement."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited {PATIENCE_SECONDS} s until {what}"
        time.sleep(POLL_SECONDS)
    return result


def since(began: float) -> str:
    return f"{time.monotonic() - began:.1f} s"


def unix_seconds(instant: str) -> float:
    return datetime.fromisoformat(instant).timestamp()


def at_address(address: str) -> list[str]:
    """Options of `podman run`. After a change of a hardware address, requests would hang until the ARP entries expire."""
    return ["--ip", address, "--mac-address", f"02:00:00:00:00:{address[-2:]}"]


class Service:
    """The machines, and a copy of the first day's contexts outside them."""

    def __init__(self, program: Path, debian: Path, media: Path, place: Place, scratch: Path) -> None:
        self.program, self.debian, self.media, self.place = program, debian, media, place
        self.contexts = scratch / "quorate-cluster"
        self.desk = Machine("desk", debian, media, *at_address(DESK_ADDRESS), *place.mounts)
        # Otherwise the bridge takes the hardware address of one of its ports, and changes it when that machine is destroyed.
        run("ip", "link", "set", BRIDGE, "address", "02:00:00:00:00:01")
        self.servers = self.new_servers()
        prepare(self.desk, self.servers)
        self.install(self.desk, *self.servers.values())

    def new_servers(self) -> dict[str, Machine]:
        def new(host: str) -> Machine:
            mounts = self.place.mounts if host == ARCHIVER else ()
            return Machine(host.split(".")[0], self.debian, self.media, *at_address(ADDRESSES[host]), *mounts)

        return {host: new(host) for host in ADDRESSES}

    def install(self, *machines: Machine) -> None:
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda machine: as_user(machine, blocks("sh")["install"]), machines))

    def found(self) -> None:
        stations = [f'"{n} Example Road, Colombo",{10_000_000 + n},,,Station {n},01,Western' for n in range(1, SITES + 1)]
        inventory = INVENTORY.format(gateway=ADDRESSES[GATEWAY], tills_port=TILLS_PORT, host=HOST, place=self.place.for_machines)
        files = {
            "inventory.toml": inventory,
            "fuel.yaml": PROGRAM,
            "stations.csv": "\n".join(["addr,code,latitude,longitude,name,type,region", *stations]),
            "vehicles.csv": "\n".join(["id,class", *(f"{plate},lorry" for plate in PLATES)]),
            "buyers.csv": "\n".join(["id", *PLATES[:BUYERS], STOLEN]),
        }
        for name, text in files.items():
            as_user(self.desk, f"cat > {name}", input=text)
        as_user(self.desk, "quorate init inventory.toml")
        as_user(self.desk, f"echo 'prove_every_seconds = {PROVE_EVERY_SECONDS}' >> {ARCHIVER_BUNDLE}/archiver.toml")
        if variables := self.place.variables(on_machine=True):
            lines = "".join(f"{name}={value}\n" for name, value in variables.items())
            as_user(self.desk, f"umask 077; cat >> {ARCHIVER_BUNDLE}/archiver.env", input=lines)
        as_user(self.desk, "quorate deploy; quorate --timeout 60s open")
        run("podman", "cp", f"desk:/home/{USER}/quorate-cluster", self.contexts)
        poll("all is well", self.is_green)

    def destroy(self) -> float:
        """Ends all servers at once, as a power cut does. Returns when that was, Unix seconds."""
        first_processes = [int(inspect(machine.name, ".State.Pid")) for machine in self.servers.values()]
        for process in first_processes:
            os.kill(process, signal.SIGKILL)
        return time.time()

    def replace_servers(self) -> None:
        for command in ["wait", "rm"]:
            run("podman", command, *(machine.name for machine in self.servers.values()))
        self.servers = self.new_servers()
        prepare_servers(self.desk, self.servers)
        self.install(*self.servers.values())

    def recover(self, options: str) -> str:
        """Runs `quorate recover` on the operator's machine, and returns all that it prints."""
        command = f"quorate recover {options}"
        if self.place.needs_root:
            # Root has no SSH key.
            command = f"sudo {command}" + (f" --ssh 'sudo -u {USER} ssh'" if "--yes" in options else "")
        return str(as_user(self.desk, f"{command} 2>&1"))

    def attempt(self, context: str, *words: str | Decimal, typed: str = "") -> subprocess.CompletedProcess[str]:
        command = [self.program, "--output", "json", "--context", self.contexts / context, *words]
        variables = self.place.variables(on_machine=False)
        return subprocess.run(list(map(str, command)), input=typed, env=variables, capture_output=True, text=True, timeout=600)

    def ask(self, context: str, *words: str | Decimal, typed: str = "", code: int = 0) -> Any:
        ended = self.attempt(context, "--timeout", "60s", *words, typed=typed)
        assert ended.returncode == code, f"{words}: exit code {ended.returncode}\n{ended.stdout}{ended.stderr}"
        return json.loads(ended.stdout)

    def read_archive(self, *words: str) -> Any:
        return self.ask(OPERATOR, *words, self.place.for_suite, "--key", str(self.contexts / "secrets/backup.key"))

    def owners(self) -> dict[str, str]:
        return {it["cluster_id"]: it["owner"] for it in self.read_archive("admin", "archive", "list")["clusters"]}

    def is_green(self) -> bool:
        return self.attempt(OPERATOR, "admin", "status", "--check").returncode == 0

    def report(self) -> Any:
        """What `admin status` says about the archive."""
        (archive,) = self.ask(OPERATOR, "admin", "status")["archives"]
        return archive["report"]

    def metrics(self) -> dict[str, float]:
        page = poll("the archiver answers", lambda: get(f"http://{ADDRESSES[ARCHIVER]}:7492/metrics"))
        return {name: float(value) for name, value in re.findall(r"^quorate_archive_(\w+) (\S+)$", page, re.MULTILINE)}

    def sell(self, card: str, litres: Decimal) -> bool:
        ended = self.attempt(TERMINAL, "--timeout", "5s", "sell", "-", "--qty", litres, typed=card)
        assert ended.returncode in (0, *UNANSWERED), f"{ended.stdout}{ended.stderr}"
        return ended.returncode == 0

    def await_archived(self) -> None:
        """Returns when the archive has all that has happened so far."""
        now = time.time()
        poll("the archive has the present", lambda: self.metrics().get("restorable_until_timestamp_seconds", 0) > now)

    def table(self, name: str) -> list[dict[str, str]]:
        return list(csv.DictReader(io.StringIO(as_user(self.desk, f"cat {name}").removeprefix("\ufeff"))))

    def print_logs(self) -> None:
        for machine in self.servers.values():
            log = attempt(*machine.command("journalctl --unit 'quorate-*' --lines 40 --output cat", "root")).stdout
            print(f"--- {machine.name}\n{log}", flush=True)


def roll_out(service: Service, tills: Tills) -> None:
    files = f"--csv codes.csv --html letters.html --url http://localhost:{TILLS_PORT}"
    began = time.monotonic()
    print(as_user(service.desk, f"quorate {CONTEXT} admin device codes --all --tills {TILLS_PER_SITE} {files} 2>&1"))
    took = since(began)
    codes = service.table("codes.csv")
    letters = as_user(service.desk, "cat letters.html")
    # The first site comes on top, and its terminal counts as one of its tills.
    assert len({it["enrolment_code"] for it in codes}) == len(codes) == (SITES + 1) * TILLS_PER_SITE - 1
    assert {it["enrolment_code"] for it in codes} <= set(re.findall(r"[\w-]+", letters))
    registered = codes[-OPEN_TILLS * TILLS_PER_SITE :: TILLS_PER_SITE]
    for code in registered:
        tills.ask("register", code["link"])
    lacking = service.ask(OPERATOR, "admin", "report", "tills", "--without-till")
    assert len(lacking) == SITES - OPEN_TILLS and not {it["site_code"] for it in lacking} & {it["site_code"] for it in registered}
    passed(f"{len(codes)} codes and their letters in one command: {took}; {OPEN_TILLS} tills have registered with their links")


@contextlib.contextmanager
def leaving_nothing(desk: Machine) -> Iterator[None]:
    files = (
        "find /home /root /tmp /var/tmp /var/lib/quorate /var/lib/quorate-rehearsal -type f -exec md5sum {} + -o -print | sort"
    )
    before = desk.run(files)
    yield
    assert set(desk.run(files).splitlines()) ^ set(before.splitlines()) == set()
    desk.run("pgrep --list-full --exact quorate", code=1)


def rehearse(service: Service, load: Load) -> None:
    desk, copy = service.desk, "/var/lib/quorate-rehearsal/cluster"
    # The steps in the header of the unit.
    desk.run("cp /usr/share/quorate/config/rehearsal/* /etc/systemd/system")
    desk.run(f"mkdir -p {copy}; cp -a ~{USER}/quorate-cluster/. {copy}; rm {copy}/ca/ca.key; chown -R quorate: {copy}")
    desk.run("systemctl enable --now quorate-rehearsal.timer")

    def by_unit() -> str:
        journal = "journalctl --sync; journalctl --unit quorate-rehearsal --output cat"
        return str(desk.run(f"systemctl start quorate-rehearsal || failed=1; {journal}; exit ${{failed:-0}}"))

    poll("the cluster sells", lambda: load.acknowledged)
    service.await_archived()
    with service.place.unwritten_by(desk):
        for how, start in [("by hand", lambda: service.recover("--rehearse")), ("by its unit", by_unit)]:
            with leaving_nothing(desk):
                sales, began = len(load.acknowledged), time.monotonic()
                printed = start()
                took, sales = since(began), len(load.acknowledged) - sales
            print(printed)
            assert "REHEARSED: cluster national can be recovered" in printed and re.search(r"sales +[1-9]", printed)
            passed(f"a rehearsal {how}: {took}, beside {sales} sales; no file or process is left")
    desk.run("systemctl disable --now quorate-rehearsal.timer")
    assert service.owners() == {"national": "national"}
    passed("the rehearsals have written nothing to the archive, which has only the cluster itself")


def spoil(place: Place, name: str, how: str) -> bytes:
    """Returns what the file contains afterwards."""
    if how == "deleted":
        place.delete(name)
        return b""
    content = bytearray(place.read(name))
    content[len(content) // 2] ^= 1
    place.overwrite(name, bytes(content))
    return bytes(content)


def needed_file(place: Place, folder: str) -> str:
    """A file of the newest base or of its log. Under load, every base writes data files of its own."""
    if folder != "log":
        return place.names(folder)[-1]
    earlier = set(place.names(folder))
    # Not the last: a log without its end is only shorter.
    return poll("two more segments are stored", lambda: [it for it in place.names(folder) if it not in earlier][:-1])[0]


def damage_needed_file(service: Service, folder: str, how: str) -> None:
    poll("all is well", service.is_green)
    base, gaps = service.read_archive("restore", "--dry-run")["backup"], service.metrics()["gaps_total"]
    name = needed_file(service.place, folder)
    spoil(service.place, name, how)
    began = time.monotonic()

    def sign() -> str:
        return str(service.report()["fault"]) or ("the count of gaps" if service.metrics()["gaps_total"] > gaps else "")

    def is_healed() -> bool:
        metrics = service.metrics()
        return metrics["gaps_total"] > gaps and metrics["restorable"] == 1 and service.is_green()

    shown = poll(f"{name} is missed", sign)
    noticed = since(began)
    poll("the archive is healed", is_healed)
    # Green means restorable, so this is not repeated.
    assert service.read_archive("restore", "--dry-run")["backup"] > base
    passed(f"{folder}, {how}: noticed after {noticed}, healed after {since(began)}; {shown}")


def damage_key_names(service: Service, how: str) -> None:
    place, gaps = service.place, service.metrics()["gaps_total"]
    spoilt = spoil(place, place.names("key-names")[-1], how)
    began = time.monotonic()

    def is_rewritten() -> bool:
        assert service.report()["fault"] == ""
        return any(place.read(name) != spoilt for name in place.names("key-names")[-1:])

    poll("the names of the keys are written again", is_rewritten)
    healed = since(began)
    assert "not compared" not in service.recover("--dry-run")
    assert service.metrics()["gaps_total"] == gaps
    passed(f"key-names, {how}: written again after {healed}, without a problem in the status")


def damage(service: Service) -> None:
    ways = ["deleted", "corrupted"]
    for folder, how in itertools.product(["data", "backups", "log-starts", "log"], ways):
        damage_needed_file(service, folder, how)
    for how in ways:
        damage_key_names(service, how)
    print(f"the archive's notes: {service.report()['notes']}")


def block(service: Service, card: str) -> None:
    """Returns when the archive has the block: one of the last seconds would be lost like a sale."""
    service.ask(TERMINAL, "sell", "-", typed=card)
    service.ask(HELP_DESK, "admin", "card", "block", "-", "--reason", "stolen", typed=STOLEN)
    service.await_archived()


def count_losses(service: Service, load: Load, destroyed_at: float, complete_until: float) -> None:
    found = set()
    for holder in PLATES[:BUYERS]:
        purchases = service.ask(HELP_DESK, "admin", "history", "-", typed=holder)["purchases"]
        sales = [(holder, Decimal(line["quantity"])) for purchase in purchases for line in purchase["lines"]]
        assert len(set(sales)) == len(sales), f"a sale counts twice: {sales}"
        found |= set(sales)
    passed("the help desk reads the histories with its old context")
    missing = [sale.acknowledged_at for sale in load.acknowledged if (sale.holder, sale.litres) not in found]
    assert [at for at in missing if at <= complete_until] == [], f"sales before {complete_until} are missing"
    oldest = f", the oldest from {destroyed_at - min(missing):.1f} s before the disaster" if missing else ""
    passed(f"{len(missing)} of {len(load.acknowledged)} acknowledged sales are missing{oldest}")
    passed(f"the archive was complete until {destroyed_at - complete_until:.1f} s before the disaster")
    print(f"sales without an answer before the disaster: {sum(at < destroyed_at for at in load.unanswered_at)}")


def recover(service: Service, tills: Tills, cards: dict[str, str]) -> float:
    """Returns up to when the new cluster has everything, Unix seconds."""
    service.replace_servers()
    began = time.monotonic()
    printed = service.recover("--yes --gateways-stopped")
    took, began = since(began), time.monotonic()
    print(printed)
    assert "RECOVERED: cluster national-r1 sells" in printed
    passed(f"one command recovers onto empty machines: {took}")

    for till in range(OPEN_TILLS):
        tills.ask("connected", till)
        answer = tills.sell(till, cards[PLATES[till]], Decimal("0.5"))
        assert answer.startswith("good") and "0.5 L sold" in answer.replace("\xa0", " "), answer
    passed(f"the open tills sell without being touched or loaded again: {since(began)} after the command")

    poll("the new archiver is restorable", service.is_green)
    passed(f"the status is green and the archive restorable: at most {since(began)} after the command")
    assert service.read_archive("restore", "--dry-run")["from_cluster_id"] == "national-r1"
    assert service.owners() == {"national": "national-r1", "national-r1": "national-r1"}
    passed("the archive is handed over, and a restore takes the new cluster")

    answer = tills.sell(0, cards[STOLEN], Decimal(1))
    assert answer.startswith("bad: This card is blocked"), answer
    denied = service.ask(TERMINAL, "sell", "-", typed=cards[STOLEN], code=DENIED)
    assert "CARD_NOT_VALID" in json.dumps(denied), denied
    passed("the stolen card is denied at the terminal, and at a till")
    result = json.loads(service.desk.run(f"cat ~{USER}/quorate-cluster-r1/recovery.json"))
    return unix_seconds(result["complete_until"])


def check(service: Service, tills: Tills) -> None:
    service.found()
    roll_out(service, tills)
    as_user(service.desk, f"quorate {CONTEXT} admin card issue --from buyers.csv --csv cards.csv")
    cards = {row["id"]: row["card"] for row in service.table("cards.csv")}
    load, turns = Load({plate: cards[plate] for plate in PLATES[:BUYERS]}), itertools.cycle(range(OPEN_TILLS))

    def sell_at_till(card: str, litres: Decimal) -> bool:
        answer = tills.sell(next(turns), card, litres)
        assert answer.startswith(("good", "paper")), answer
        return answer.startswith("good")

    with load.running((service.sell, 0.3), (sell_at_till, 3)):
        rehearse(service, load)
        damage(service)
        block(service, cards[STOLEN])
        # A segment has just been stored. A disaster shortly before the next one loses the most.
        time.sleep(2)
        destroyed_at = service.destroy()
    complete_until = recover(service, tills, cards)
    count_losses(service, load, destroyed_at, complete_until)


def main() -> None:
    parser = argparse.ArgumentParser(description="Rehearses, damages the archive, destroys all machines, and recovers.")
    parser.add_argument("program", type=lambda path: Path(path).resolve(strict=True))
    parser.add_argument("archive", nargs="?", choices=KINDS)
    arguments = parser.parse_args()
    kinds = [arguments.archive] if arguments.archive else KINDS
    need(**{"dpkg-shlibdeps": "dpkg-dev"})
    debian, web = provided("debian"), provided("browser")
    minio = provided("minio") if "bucket" in kinds else None
    with sandbox() as scratch:
        media = scratch / "media"
        run("make", "-C", ROOT, "package", f"PROGRAM={arguments.program}", f"PACKAGE_DIR={media}")
        run("podman", "network", "create", "--subnet", NETWORK, "--gateway", HOST, "machines")
        for kind in kinds:
            print(f"== an archive in a {kind}", flush=True)
            began, own = time.monotonic(), scratch / kind
            own.mkdir()
            with open_place(kind, own, minio) as place, open_tills(web, ADDRESSES[GATEWAY], TILLS_PORT) as tills:
                service = Service(arguments.program, debian, media, place, own)
                try:
                    check(service, tills)
                except Exception:
                    service.print_logs()
                    raise
                run("podman", "rm", "--all", "--force", "--time", 0)
            passed(f"all of that in {since(began)}")


if __name__ == "__main__":
    main()
