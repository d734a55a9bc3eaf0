"""Installs a console and the nightly rehearsal beside a gateway, under systemd: shared_machine.py PROGRAM"""

import shutil
from pathlib import Path

from package import Machine
from support import PEOPLE, ROOT, Cluster, need, passed, program, provided, run, sandbox

INVENTORY = """
cluster_id = "shared"
population = 1000
shards = 2
program = "mask"
gateway_addresses = ["GATEWAY:7400"]
first_site = { code = "11000001", name = "First pharmacy", address = "1 Example Street", type = "01" }
archive = { place = "/var/lib/quorate-archive" }
machine = [
    { address = "one", zone = "a", roles = ["node"] },
    { address = "two", zone = "b", roles = ["node"] },
    { address = "three", zone = "c", roles = ["node"] },
    { address = "all", roles = ["gateway", "archiver", "console", "rehearsal"] },
]

[console]
url = "https://console.example.org"
proxies = ["192.0.2.0/24"]
roles = { support = ["help-desk"] }
provider = { issuer = "https://127.0.0.1:8443", client_id = "console", name_claim = "sub" }
"""


def install(cluster: Cluster, machine: Machine, media: Path) -> None:
    shutil.copytree(cluster.bundle(machine.name), media / machine.name, dirs_exist_ok=True)
    machine.run(f"quorate install /media/{machine.name}")


def check_console(machine: Machine) -> None:
    machine.wait_until("[ $(ps -o etimes= -p $(systemctl show --value --property MainPID quorate-console)) -ge 5 ]")
    assert machine.run(f"stat -c %U /proc/{machine.unit('quorate-console', 'MainPID')}") == "quorate-console"
    for name in ["pepper", "token-keys", "gateway.key", "backup.key", "operator.key", "rehearsal.tar"]:
        machine.run(f"test -e /etc/quorate/{name} -a ! -r /etc/quorate/{name}", user="quorate-console")


def check(quorate: Path, debian: Path, scratch: Path) -> None:
    media, inventory = scratch / "media", scratch / "inventory.toml"
    run(ROOT / "deploy/package/build.sh", quorate, media)
    run("podman", "network", "create", "machines")
    machines = [Machine(name, debian, media) for name in ["one", "two", "three", "all"]]
    shared = machines[-1]
    inventory.write_text(INVENTORY.replace("GATEWAY", shared.address))
    cluster = Cluster(quorate, inventory)
    for machine in machines:
        machine.run("dpkg --install /media/*.deb")
        install(cluster, machine, media)
    cluster.open()
    cluster.sell(PEOPLE[0])
    check_console(shared)
    run(quorate, "pki", "renew", "--new-key", "--dir", cluster.bundle("all").parents[1])
    install(cluster, shared, media)
    check_console(shared)
    passed("the console has its own user, which cannot read the other services' secrets, also after a renewal")

    shared.run("systemctl is-active quorate-rehearsal.timer")
    shared.wait_until("systemctl reset-failed; systemctl start quorate-rehearsal.service")
    passed("the rehearsal's timer runs, and its service recovers from the archive")


if __name__ == "__main__":
    binary, image = program(), provided("debian")
    need(**{"dpkg-shlibdeps": "dpkg-dev"})
    with sandbox() as place:
        check(binary, image, place)
