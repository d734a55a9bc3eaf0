"""Runs the commands of docs/operating/upgrading.md: from the packages of the last release to today's, back, and forward again.

The old packages are built by that release's own script. Two machines have the .deb, and one has the .tar.gz. The old binary sells
all the time.

Usage: RELEASED=COMMIT python3 tests/deploy/packaging/upgrade.py PROGRAM
"""

import json
import os
import subprocess
import sys

from install import USER, as_user, blocks, prepare
from package import Machine
from support import DENIED, ROOT, need, passed, program, provided, run, sandbox, wait_until

PAGE = blocks("sh", ROOT / "docs/operating/upgrading.md")
INSTALL_PAGE = blocks("sh")
INVENTORY = """
cluster_id = "upgrade"
population = 100_000
program = "mask"
first_site = { code = "11000001", name = "First pharmacy", address = "1 Example Street", type = "01" }
archive = { place = "/var/lib/quorate-archive" }
machine = [
    { address = "one", zone = "a", roles = ["node", "archiver"] },
    { address = "two", zone = "b", roles = ["node", "gateway", "public"] },
    { address = "tar", zone = "c", roles = ["node", "gateway"] },
]
"""
# The machine and the unit of each process, in the order of the page.
PROCESSES = [
    ("one", "node"),
    ("two", "node"),
    ("tar", "node"),
    ("two", "gateway"),
    ("tar", "gateway"),
    ("two", "public-gateway"),
    ("one", "archiver"),
]
CONTEXT = "export QUORATE_CONTEXT=quorate-cluster/context.toml"
LOAD = "quorate --context quorate-cluster/terminal/context.toml -o json --timeout 30s load --rate 50 --duration 2h"


class Installation:
    """A cluster of the old release, and its operator's machine. A release is "old" or "new", like its directory on the page."""

    def __init__(self, debian, media, versions):
        run("podman", "network", "create", "machines")
        self.versions = versions
        self.desk = Machine("desk", debian, media)
        self.servers = {name: Machine(name, debian, media) for name in ["one", "two", "tar"]}
        self.expected = dict.fromkeys(PROCESSES, versions["old"])
        self.customers = []
        prepare(self.desk, self.servers)
        for machine in [self.desk, *self.servers.values()]:
            as_user(machine, "cd old\n" + INSTALL_PAGE["install-tar" if machine.name == "tar" else "install"])
        as_user(self.desk, "cat > inventory.toml", input=INVENTORY)
        as_user(self.desk, "quorate init inventory.toml; quorate deploy; quorate open --wait 180s")
        self.wait_until_caught_up()

    def operate(self, script):
        return as_user(self.desk, f"{CONTEXT}\n{script}")

    def install(self, machine, release):
        as_user(machine, PAGE[f"{release}-{'tar' if machine.name == 'tar' else 'deb'}"])
        assert as_user(machine, "quorate version") == self.versions[release]

    def roll(self, release, processes):
        """Restarts one process after the other on a release, and sells after each."""
        installed = set()
        for host, unit in processes:
            if host not in installed:
                self.install(self.servers[host], release)
                installed.add(host)
                # The page's check must show that the processes still run the other binary.
                self.check_processes(host)
            as_user(self.servers[host], PAGE[f"restart-{unit}"])
            self.expected[host, unit] = self.versions[release]
            self.wait_until_caught_up()
            self.check_processes(host)
            self.sell()
        self.install(self.desk, release)
        number = self.versions[release].split()[1]
        wait_until(f"three nodes and two gateways report {number}", lambda: self.reported() == [number] * 5)

    def wait_until_caught_up(self):
        self.desk.wait_until(f"cd ~{USER}; {CONTEXT}\n{PAGE['caught-up']}")

    def check_processes(self, host):
        shown = sorted(as_user(self.servers[host], PAGE["running"]).splitlines())
        expected = sorted(f"quorate-{unit}.service: {version}" for (at, unit), version in self.expected.items() if at == host)
        assert shown == expected, f"{host} runs {shown}, not {expected}"

    def reported(self):
        return [line.split()[-1] for line in self.operate(PAGE["reported"]).splitlines()]

    def sell(self):
        # The 9 means that this person was born in 1800.
        self.customers.append(f"000101-9{len(self.customers):06}")
        assert "GRANTED" in self.sell_to(self.customers[-1])

    def sell_to(self, person, **options):
        sale = "quorate --context quorate-cluster/terminal/context.toml --timeout 60s sell - --qty 2"
        return as_user(self.desk, sale, input=person, **options)

    def start_load(self):
        # The desk may have the last release, and 1.2.0 lacks this option.
        option = "$(quorate load --help | grep -om1 -- --invent-sales)"
        script = f"cd ~{USER}; echo $$ > load.pid; exec {LOAD} {option}"
        return subprocess.Popen(self.desk.command(script, USER), stdout=subprocess.PIPE, text=True)

    def stop_load(self, load):
        """Returns its report."""
        assert load.poll() is None, "the load has ended early"
        as_user(self.desk, "kill $(cat load.pid)")
        return json.loads(load.communicate(timeout=120)[0])

    def cluster_version(self):
        return json.loads(self.operate("quorate -o json admin upgrade status"))["cluster_version"]


def build_packages(commit, binaries, scratch):
    sources, media = scratch / "released", scratch / "media"
    sources.mkdir()
    run("git", "-C", ROOT, "archive", "--output", scratch / "released.tar", commit)
    run("tar", "-xf", scratch / "released.tar", "-C", sources)
    run(sources / "deploy/package/build.sh", binaries["old"], media / "old")
    run(ROOT / "deploy/package/build.sh", binaries["new"], media / "new")
    return media


def check(cluster):
    old, new = cluster.versions["old"], cluster.versions["new"]
    cluster.sell()
    cluster.operate(PAGE["prepare"])
    first_version = cluster.cluster_version()
    passed(f"the old packages ({old}) sell and archive, at cluster version {first_version}")

    load = cluster.start_load()
    cluster.roll("new", PROCESSES)
    passed(f"nodes, gateways and the archiver run {new}; until its restart, the check showed each on the old binary")
    cluster.roll("old", reversed(PROCESSES))
    passed("all have returned to the old packages")
    cluster.roll("new", PROCESSES)
    assert cluster.cluster_version() == first_version
    cluster.operate(PAGE["finish"])
    report = cluster.stop_load(load)
    granted, p99_ms = report["sales"]["granted"], report["sales"]["latency_us"]["p99"] // 1000
    assert granted > 0 and granted == report["answered"], report
    assert not report["not_answered"] and not report["unknown"]["left"], report
    totals = json.loads(cluster.operate("quorate -o json admin verify"))["totals"]
    assert totals["grants"] == granted + len(cluster.customers), totals
    passed(f"all {granted} sales of the load count once; their p99 is {p99_ms} ms")
    for person in cluster.customers:
        cluster.sell_to(person, code=DENIED)
    passed(f"the second upgrade is finished, and all {len(cluster.customers)} sales still count")

    restore = "quorate restore /var/lib/quorate-archive --key /etc/quorate/backup.key --dry-run"
    assert "CAN BE RESTORED" in cluster.servers["one"].run(restore, user="quorate")
    passed("the archive that both releases wrote passes the checks of a restore")


def main():
    quorate = program()
    commit = os.environ.get("RELEASED") or sys.exit("set RELEASED to the commit of the last release")
    need(**{"dpkg-shlibdeps": "dpkg-dev"})
    debian = provided("debian")
    binaries = {"old": run(ROOT / "tests/released/build.sh", commit, stderr=None, timeout=None), "new": quorate}
    versions = {release: run(binary, "version") for release, binary in binaries.items()}
    assert versions["old"] != versions["new"], f"both binaries are {versions['old']}"
    with sandbox() as scratch:
        check(Installation(debian, build_packages(commit, binaries, scratch), versions))


if __name__ == "__main__":
    main()
