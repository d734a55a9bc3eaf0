"""Starts a node and the archiver under systemd, on storage that is late or closed to root: mounts.py PROGRAM"""

import shutil
from pathlib import Path

from package import Machine
from support import ROOT, Cluster, need, passed, program, provided, run, sandbox

NODE, ARCHIVER = "quorate-node", "quorate-archiver"
DATA, ARCHIVE = "/var/lib/quorate", "/var/lib/quorate-archive"
INVENTORY = f"""
cluster_id = "mounts"
population = 1000
shards = 1
program = "mask"
archive = {{ place = "{ARCHIVE}" }}
machine = [
    {{ address = "one", zone = "a", roles = ["node", "gateway", "archiver"] }},
    {{ address = "two", zone = "b", roles = ["node"] }},
    {{ address = "three", zone = "c", roles = ["node"] }},
]
"""
# Storage that can be mounted only while the file /run/storage exists.
STORAGE_UNIT = (
    "[Unit]\nDefaultDependencies=no\nStartLimitIntervalSec=0\n[Service]\nType=oneshot\nExecStart=test -e /run/storage\n"
)
FSTAB = "".join(f"tmpfs {path} tmpfs nofail,x-systemd.requires=storage.service,mode=755 0 0\n" for path in [DATA, ARCHIVE])


class Squashed(Machine):
    """Its systemd cannot open the directories of other users, as on an NFS export with root_squash. The suite's commands can."""

    def __init__(self, name: str, debian: Path, packages: Path) -> None:
        super().__init__(name, debian, packages, "--cap-drop", "DAC_OVERRIDE")
        # systemd gives this directory of its own the mode 0600, and relies on that capability to enter it.
        self.run("install -d -m 700 /run/systemd/propagate")

    def command(self, script: str, user: str) -> list[str]:
        podman, verb, *rest = super().command(script, user)
        return [podman, verb, "--privileged", *rest]


def wait_until_runs(machine: Machine, unit: str) -> None:
    machine.wait_until(f"[ $(ps -o etimes= -p $(systemctl show --value --property MainPID {unit})) -ge 3 ]")


def start_in_vain(machine: Machine, unit: str, directory: str) -> None:
    """By default, systemd gives up after five starts."""
    machine.run(f"systemctl start --no-block {unit}")
    machine.wait_until(f"[ $(systemctl show --value --property NRestarts {unit}) -gt 6 ]")
    assert machine.unit(unit, "MainPID") == "0" and machine.run(f"ls -A {directory}") == ""


def check_late_mounts(machine: Machine) -> None:
    machine.run(f"printf '{STORAGE_UNIT}' > /etc/systemd/system/storage.service; printf '{FSTAB}' >> /etc/fstab")
    machine.run(f"touch /run/storage; systemctl daemon-reload; systemctl start {DATA} {ARCHIVE}; quorate install /media/one")
    for unit, directory in [(NODE, DATA), (ARCHIVER, ARCHIVE)]:
        wait_until_runs(machine, unit)
        machine.run(f"systemctl stop {unit}; systemctl stop {directory}; rm /run/storage")
        start_in_vain(machine, unit, directory)
        machine.run("touch /run/storage")
        wait_until_runs(machine, unit)
        assert machine.run(f"mountpoint -q {directory}; stat -c %U:%a {directory}") == "quorate:700"
        assert machine.run(f"systemd-escape --path --suffix=mount {directory}") in machine.unit(unit, "After").replace(
            "\\\\", "\\"
        )
    assert machine.run(f"ls -A {DATA}")
    passed("a node and the archiver wait for their mounts, start by themselves when the storage returns, and own the new disks")


def check_unlisted_mount(machine: Machine) -> None:
    machine.run(
        f"systemctl stop {ARCHIVER}; systemctl stop {ARCHIVE}; sed -i /quorate-archive/d /etc/fstab; systemctl daemon-reload"
    )
    start_in_vain(machine, ARCHIVER, ARCHIVE)
    machine.run(f"mount -t tmpfs tmpfs {ARCHIVE}")
    wait_until_runs(machine, ARCHIVER)
    passed("the archiver also waits for a mount that only the installation has seen")


def check_squashed_root(machine: Machine) -> None:
    machine.run(f"systemctl stop {ARCHIVER}; chown quorate: {ARCHIVE}; chmod 700 {ARCHIVE}")
    # systemd cannot set it up as a unit's own directory.
    machine.run("systemd-run --wait --uid quorate -p StateDirectory=quorate-archive -p StateDirectoryMode=0700 true", code=238)
    machine.run(f"systemctl start {ARCHIVER}")
    wait_until_runs(machine, ARCHIVER)
    inside = f"nsenter --mount --target {machine.unit(ARCHIVER, 'MainPID')}"
    machine.run(f"{inside} runuser -u quorate touch {ARCHIVE}/probe; test -e {ARCHIVE}/probe")
    passed("the archiver starts, and may write, in a directory that systemd cannot open")


def check(quorate: Path, debian: Path, scratch: Path) -> None:
    media, inventory = scratch / "media", scratch / "inventory.toml"
    run(ROOT / "deploy/package/build.sh", quorate, media)
    inventory.write_text(INVENTORY)
    shutil.copytree(Cluster(quorate, inventory).bundle("one"), media / "one")
    run("podman", "network", "create", "machines")
    machine = Squashed("one", debian, media)
    machine.run("dpkg --install /media/*.deb")
    try:
        check_late_mounts(machine)
        check_unlisted_mount(machine)
        check_squashed_root(machine)
    except AssertionError as error:
        error.add_note(machine.run("journalctl --lines 40"))
        raise


if __name__ == "__main__":
    binary, image = program(), provided("debian")
    need(**{"dpkg-shlibdeps": "dpkg-dev"})
    with sandbox() as place:
        check(binary, image, place)
