"""Installs the packages into containers with a minimal Debian and a running systemd, and sells.

Usage: python3 tests/deploy/packaging/package.py PROGRAM
  CARGO_INSTALL=yes     also compiles the last commit with `cargo install --git`, and runs its demo
  CARGO_INSTALL_FLAGS   more options for that command
"""

import os
import shlex
import shutil
import tempfile
import tomllib
from pathlib import Path

from support import (
    DENIED,
    PEOPLE,
    ROOT,
    Cluster,
    attempt,
    check_documents,
    get,
    inspect,
    need,
    passed,
    program,
    provided,
    run,
    sandbox,
    wait_until,
)

UNITS = "quorate-node quorate-gateway quorate-public-gateway"
SHARED_FILES = [
    "quorate/programs/kr-mask-2020.yaml",
    "quorate/programs/lk-fuel-2026.yaml",
    "quorate/config/inventory.toml",
    "quorate/monitoring/alerts.yaml",
    "quorate/monitoring/dashboards/*.json",
    "quorate/proxies/*",
    "doc/quorate/docs/operating/runbooks.md",
    "fish/vendor_completions.d/quorate.fish",
]
INVENTORY = """
cluster_id = "packages"
population = 100_000
program = "mask"
gateway_addresses = ["{gateway}:7400"]
public_bind = "0.0.0.0"
archive = "none"
public_beside_secrets = true
first_site = {{ code = "11000001", name = "First pharmacy", address = "1 Example Street", type = "01" }}
machine = [
    {{ address = "deb", zone = "a", roles = ["node"] }},
    {{ address = "tar", zone = "b", roles = ["node"] }},
    {{ address = "all", zone = "c", roles = ["node", "gateway", "public"] }},
]
"""


class Machine:
    """A container that has only Debian, and the packages in /media. `further`: options of `podman run`."""

    def __init__(self, name, debian, packages, *further):
        self.name = name
        # systemd needs SYS_ADMIN for the mounts of a unit.
        options = ["--systemd", "always", "--cap-add", "SYS_ADMIN", "--security-opt", "apparmor=unconfined", "--memory", "2g"]
        # As on a real machine, root may see which binary a process of another user runs.
        options += ["--cap-add", "SYS_PTRACE"]
        options += ["--name", name, "--network", "machines", "--volume", f"{packages}:/media:ro", *further]
        run("podman", "run", "--detach", *options, "--rootfs", f"{debian}:O", "/lib/systemd/systemd")
        self.address = inspect(name, ".NetworkSettings.Networks.machines.IPAddress")
        self.wait_until("systemctl is-active multi-user.target")

    def command(self, script, user):
        return ["podman", "exec", "--user", user, "--workdir", "/tmp", self.name, "bash", "-e", "-o", "pipefail", "-c", script]

    def run(self, script, user="root", **options):
        return run(*self.command(script, user), **options)

    def wait_until(self, script):
        try:
            wait_until(f"`{script}` succeeds on {self.name}", lambda: attempt(*self.command(script, "root")).returncode == 0)
        except AssertionError as error:
            error.add_note(self.run("journalctl --lines 30; cat /tmp/demo.log || true"))
            raise

    def unit(self, name, key):
        return self.run(f"systemctl show --value --property {key} {name}")


def cargo_install(root):
    """Reuses the checkout's RocksDB and a copy of its compiled dependencies, all of which cargo compiles for a user."""
    config = ROOT / ".cargo/config.toml"
    variables = tomllib.loads(config.read_text())["env"] if config.exists() else {}
    built = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / "release"
    with tempfile.TemporaryDirectory() as target:
        if built.exists():
            # Without our own crates: cargo would take them for up to date, whatever commit they are of.
            shutil.copytree(built, Path(target) / "release", ignore=shutil.ignore_patterns("*quorate*", "incremental"))
        command = ["cargo", "install", "--locked", "--git", ROOT.as_uri(), "--root", root, "--target-dir", target, "quorate"]
        command += shlex.split(os.environ.get("CARGO_INSTALL_FLAGS", ""))
        run(*command, cwd=target, env=os.environ | variables, stderr=None, timeout=None)


def check_files(machine, prefix):
    machine.run(f"ls {' '.join(f'{prefix}/share/{name}' for name in SHARED_FILES)}")
    assert machine.run("stat -c %U:%G:%a /etc/quorate /var/lib/quorate").split() == ["quorate:quorate:750", "quorate:quorate:700"]
    check_documents(lambda name: machine.run(f"cat {prefix}/share/doc/quorate/{name}"))
    assert "--config" in machine.run("man quorate-node")
    complete = "source /usr/share/bash-completion/bash_completion; _completion_loader quorate || true; complete -p quorate"
    machine.run(f"set +e; {complete}")
    assert machine.run("""zsh -c 'autoload compinit; compinit -D; echo $_comps[quorate]'""") == "_quorate"
    units = f"{UNITS} quorate-archiver quorate-console"
    assert machine.run(f"systemd-analyze verify {units.replace(' ', '.service ')}.service 2>&1") == ""
    assert machine.run("systemd-analyze verify quorate-state@quorate.service 2>&1") == ""
    assert machine.run(f"systemctl is-enabled {units}", code=1).split() == ["disabled"] * len(units.split())


def check_demo(machine, quorate):
    demo = "--unit demo --uid nobody --working-directory /tmp --property StandardOutput=file:/tmp/demo.log"
    machine.run(f"systemd-run {demo} {quorate} demo --shards 2")
    machine.wait_until("grep -q ^Ready /tmp/demo.log")
    sale = f"{quorate} --timeout 60s sell {PEOPLE[0]} --qty 2"
    assert "GRANTED" in machine.run(sale, user="nobody")
    machine.run(sale, user="nobody", code=DENIED)
    machine.run("systemctl stop demo; rm -r quorate-demo demo.log")


def start_cluster(quorate, scratch, machines, gateway):
    inventory = scratch / "inventory.toml"
    inventory.write_text(INVENTORY.format(gateway=gateway.address))
    cluster = Cluster(quorate, inventory)
    for machine in machines:
        shutil.copytree(cluster.bundle(machine.name), scratch / "media" / machine.name)
        machine.run(f"quorate install /media/{machine.name}")
    cluster.open()
    cluster.sell(PEOPLE[0])
    wait_until("the public sees the site", lambda: get(f"http://{gateway.address}:7480/v1/sites/11000001"))
    cluster.wait_until_healthy()
    return cluster


def check_restarts(machine, cluster):
    machine.run("systemctl kill --signal KILL quorate-node")
    machine.wait_until("[ $(systemctl show --value --property NRestarts quorate-node) = 1 ]")
    cluster.wait_until_healthy()
    before = machine.unit("quorate-node", "MainPID")
    machine.run("systemctl reload quorate-node")
    cluster.sell(PEOPLE[1])
    assert machine.unit("quorate-node", "MainPID") == before
    # It has no configuration on this machine. By default, systemd gives up after five starts.
    machine.run("systemctl start quorate-gateway")
    machine.wait_until("[ $(systemctl show --value --property NRestarts quorate-gateway) -gt 5 ]")
    machine.run("systemctl stop quorate-gateway")


def check_upgrade(machine, cluster):
    before = machine.unit("quorate-node", "MainPID")
    assert "quorate-node.service keeps running" in machine.run("dpkg --install /media/next/*.deb")
    assert machine.unit("quorate-node", "MainPID") == before
    machine.run(f"systemctl restart {UNITS}")
    cluster.wait_until_healthy()
    cluster.sell(PEOPLE[0], code=DENIED)


def check_purge(machine, cluster):
    checksums = "find /etc/quorate /var/lib/quorate -type f -printf '%u:%g:%m ' -exec md5sum {} ';' | sort"
    secrets = set(machine.run(checksums.replace(" /var/lib/quorate", "")).splitlines())
    machine.run("dpkg --remove quorate")
    assert machine.run(f"systemctl is-active {UNITS}", code=3).split() == ["inactive"] * 3
    removed = machine.run(checksums)
    assert secrets < set(removed.splitlines()) and "/pepper" in removed and "/CURRENT" in removed, removed
    machine.run("dpkg --purge quorate")
    assert machine.run(checksums) == removed
    assert machine.run("find /usr /etc/systemd -name '*quorate*'") == ""
    machine.run(f"dpkg --install /media/next/*.deb; systemctl enable --now {UNITS}")
    cluster.verify()
    cluster.sell(PEOPLE[1], code=DENIED)


def main():
    quorate = program()
    need(lintian="lintian", **{"dpkg-shlibdeps": "dpkg-dev"})
    debian = provided("debian")
    with_cargo = os.environ.get("CARGO_INSTALL") == "yes"
    with tempfile.TemporaryDirectory() as downloads:
        if with_cargo:
            cargo_install(Path(downloads) / "cargo")
        with sandbox() as scratch:
            media = shutil.copytree(downloads, scratch / "media")
            media.chmod(0o755)
            check(quorate, debian, scratch, with_cargo)
    if not with_cargo:
        print("not run: cargo install --git")


def check(quorate, debian, scratch, with_cargo):
    media = scratch / "media"
    run(ROOT / "deploy/package/build.sh", quorate, media)
    run(ROOT / "deploy/package/build.sh", quorate, media / "next", env=os.environ | {"PACKAGE_REVISION": "2"})
    run("lintian", "--allow-root", "--fail-on", "error", *media.glob("*.deb"))
    passed("lintian finds no error")
    fields = run("dpkg-deb", "--field", *media.glob("*.deb"))
    assert f"Version: {run(quorate, '--version').split()[1]}-1\n" in fields and "C library: glibc 2." in fields, fields

    run("podman", "network", "create", "machines")
    machines = deb, tar, everything = [Machine(name, debian, media) for name in ["deb", "tar", "all"]]
    if with_cargo:
        check_demo(tar, "/media/cargo/bin/quorate")
        assert f"({run('git', '-C', ROOT, 'rev-parse', 'HEAD')[:12]})" in tar.run("/media/cargo/bin/quorate version")
        passed("cargo install --git: the demo sells on a machine without the checkout")
    for machine in [deb, everything]:
        machine.run("dpkg --install /media/*.deb")
    tar.run("tar -xzf /media/*.tar.gz -C /usr/local --strip-components=1 --no-overwrite-dir")
    tar.run("systemd-sysusers; systemd-tmpfiles --create quorate.conf")
    for machine, prefix in [(deb, "/usr"), (tar, "/usr/local")]:
        check_files(machine, prefix)
        check_demo(machine, "quorate")
        passed(f".{machine.name}: user, directories, units, man pages, completions and examples are there; the demo sells")

    cluster = start_cluster(quorate, scratch, machines, everything)
    passed("three machines run the units under systemd, and sell")
    check_restarts(tar, cluster)
    passed("systemd restarts a killed node, and does not give up on a unit that cannot start")
    check_upgrade(everything, cluster)
    passed("an upgrade restarts nothing, and keeps the sales")
    check_purge(everything, cluster)
    passed("a removal stops the units; a purge keeps secrets and data, with which the machine returns")


if __name__ == "__main__":
    main()
