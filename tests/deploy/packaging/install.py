"""Runs the commands of docs/operating/install.md, from the package to the first sale, and counts them.

Each machine is a container with its own network namespace, systemd and sshd. The commands run as a user without privileges, on
a machine of their own.

Usage: python3 tests/deploy/packaging/install.py PROGRAM
"""

import json
import re
import shlex
import subprocess
import tomllib

from package import Machine
from support import DENIED, PEOPLE, ROOT, need, passed, program, provided, run, sandbox

PAGE = ROOT / "docs/operating/install.md"
COMMANDS_MAX = 5
FILES_MAX = 1
USER = "admin"
CONTEXT = "--context quorate-cluster/context.toml"


def blocks(language, page=PAGE):
    """The page's code blocks in a language, by the name that follows it."""
    return dict(re.findall(rf"^```{language} (\S+)\n(.*?)^```$", page.read_text(), re.MULTILINE | re.DOTALL))


def as_user(machine, script, **options):
    """Runs a script in the user's home directory."""
    command = machine.command(f"cd ~{USER}\n{script}", USER)
    return run(*command[:2], f"--interactive={'input' in options}", *command[2:], **options)


def at_terminal(machine, line, answer):
    """Types a command into a terminal, and the answer if it asks for an ID. Returns what it has printed."""
    command = machine.command(f"cd ~{USER}; timeout 600 script -qec {shlex.quote(line)} /dev/null", USER)
    command.insert(2, "--interactive")
    printed = b""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        while part := process.stdout.read(4096):
            printed += part
            if printed.endswith(b"ID: "):
                # The program turns the echo off after it has asked.
                machine.wait_until("stty -F /dev/$(ps -o tty= -C quorate) | grep -w -- -echo")
                process.stdin.write(f"{answer}\r".encode())
    text = re.sub(r"\x1b\[[0-9;]*m|\r", "", printed.decode()).strip()
    assert process.returncode == 0, f"{line}: exit code {process.returncode}\n{text}"
    return text


def prepare(desk, servers):
    """What the page expects: names, the package, and a user with SSH access and sudo."""
    add_user(desk, servers)
    as_user(desk, "mkdir -m 700 .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519")
    prepare_servers(desk, servers)


def add_user(machine: Machine, servers: dict[str, Machine]) -> None:
    hosts = "".join(f"{server.address} {host}\n" for host, server in servers.items())
    machine.run(f"printf '{hosts}' >> /etc/hosts; useradd --create-home --shell /bin/bash {USER}")
    machine.run(f"echo '{USER} ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/{USER}; cp -r /media/* ~{USER}")


def prepare_servers(desk: Machine, servers: dict[str, Machine]) -> None:
    """The part of `prepare` that new servers need."""
    key = as_user(desk, "cat .ssh/id_ed25519.pub")
    for host, machine in servers.items():
        add_user(machine, servers)
        as_user(machine, "mkdir -m 700 .ssh; cat > .ssh/authorized_keys", input=key)
        host_key = machine.run("cat /etc/ssh/ssh_host_ed25519_key.pub")
        as_user(desk, "cat >> .ssh/known_hosts", input=f"{host} {host_key}\n")


def check_machine(machine, role):
    assert machine.run(f"systemctl is-enabled quorate-{role}") == "enabled"
    assert machine.run(f"ps -o user= -p {machine.unit(f'quorate-{role}', 'MainPID')}") == "quorate"
    assert set(machine.run("stat -c %U:%G:%a /etc/quorate/*").split()) == {"root:quorate:640"}
    files = machine.run("ls /etc/quorate").split()
    assert ("pepper" in files) == (role == "gateway") and "ca.key" not in files, files


def check_revocation(desk):
    as_user(desk, "quorate pki issue operator night --roles auditor")
    status = "quorate --context quorate-cluster/operators/night/context.toml admin status"
    as_user(desk, status)
    as_user(desk, "quorate pki revoke night; quorate deploy")
    desk.wait_until(f"cd ~{USER}; {{ {status} 2>&1 || true; }} | grep 'it is revoked'")


def check(quorate, debian, media):
    run("make", "-C", ROOT, "package", f"PROGRAM={quorate}", f"PACKAGE_DIR={media}")
    scripts, files = blocks("sh"), blocks("toml")
    roles = {entry["address"]: entry["roles"][0] for entry in tomllib.loads(files["inventory.toml"])["machine"]}
    run("podman", "network", "create", "machines")
    desk = Machine("desk", debian, media)
    servers = {host: Machine(host.split(".")[0], debian, media) for host in roles}
    prepare(desk, servers)
    for machine in [desk, *servers.values()]:
        as_user(machine, scripts["install"])
    desk.run(f"rm /etc/sudoers.d/{USER}")
    passed(f"the package is installed on {len(servers)} machines and on the operator's")

    for name, text in files.items():
        as_user(desk, f"cat > {name}", input=text)
    commands = scripts["found"].splitlines()
    for command in commands:
        assert not re.search(r"[;&|`]|\$\(", command), f"several commands count as one: {command}"
        printed = at_terminal(desk, command, PEOPLE[0])
        print(f"$ {command}\n{printed}\n", flush=True)
    assert "GRANTED" in printed, printed
    as_user(desk, f"{commands[-1]} - --qty 2", input=PEOPLE[0], code=DENIED)
    assert len(commands) <= COMMANDS_MAX and len(files) <= FILES_MAX
    passed(f"to the first sale: {len(commands)} commands, {len(files)} hand-written file")

    desk.wait_until(f"cd ~{USER}; quorate {CONTEXT} admin status --check")
    as_user(desk, scripts["check"])
    for host, machine in servers.items():
        check_machine(machine, roles[host])
    passed("the units run as quorate; only gateways have the secrets, and no machine has the authority's key")

    def processes():
        return [machine.unit(f"quorate-{roles[host]}", "MainPID") for host, machine in servers.items()]

    before = processes()
    assert json.loads(as_user(desk, "quorate -o json open"))["was_open"]
    check_revocation(desk)
    assert processes() == before
    passed("open changes nothing when it is repeated; a revocation is deployed without a restart")


def main():
    quorate = program()
    need(**{"dpkg-shlibdeps": "dpkg-dev"})
    debian = provided("debian")
    with sandbox() as scratch:
        check(quorate, debian, scratch / "media")


if __name__ == "__main__":
    main()
