"""What the suites of the package, the image and the chart share: commands, waiting, and a private podman."""

import contextlib
import ctypes
import json
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PATIENCE_SECONDS = 180
DENIED = 3
# Invented people.
PEOPLE = ["110428-3970110", "850504-1991415", "700104-1970031"]

CLONE_NEWNS = 0x20000
CLONE_NEWNET = 0x40000000


def program():
    if len(sys.argv) != 2:
        sys.exit(f"usage: {sys.argv[0]} PROGRAM")
    return Path(sys.argv[1]).resolve(strict=True)


def need(**packages):
    """Ends the suite unless it runs as root and has these commands. Each comes with its Debian package."""
    packages |= {"podman": "podman", "runc": "runc", "ip": "iproute2", "iptables": "iptables", "strip": "binutils"}
    packages |= {f"/usr/lib/podman/{name}": name for name in ["netavark", "aardvark-dns"]}
    missing = [package for command, package in packages.items() if not shutil.which(command)]
    if missing:
        sys.exit(f"cannot run: apt-get install {' '.join(missing)}")
    if os.geteuid() != 0:
        sys.exit("cannot run: it needs root")


def provided(name):
    """The path that .ci/need prints."""
    return Path(run(ROOT / ".ci/need", name, stderr=None, timeout=1800))


def attempt(*command, stderr=subprocess.STDOUT, timeout=600, **options):
    options.setdefault("input", "")
    return subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=stderr, text=True, timeout=timeout, **options)


def run(*command, code=0, **options):
    """Runs a command that must end with `code`, and returns its output. That of a failure includes its errors."""
    options.setdefault("stderr", subprocess.STDOUT if code else subprocess.PIPE)
    ended = attempt(*command, **options)
    assert ended.returncode == code, f"{' '.join(ended.args)}: exit code {ended.returncode}\n{ended.stdout}{ended.stderr or ''}"
    return ended.stdout.strip()


def wait_until(what, condition):
    """Returns the first result of `condition` that is true."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited {PATIENCE_SECONDS} s until {what}"
        time.sleep(1)
    return result


def get(url, tls=None):
    """The body of a successful answer, or None."""
    handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls)
    try:
        with urllib.request.build_opener(*handlers).open(url, timeout=5) as answer:
            return answer.read().decode()
    except OSError:
        return None


def passed(text):
    print(f"ok  {text}", flush=True)


@contextlib.contextmanager
def sandbox():
    """Moves this process into a network of its own, with a podman that has no images. Yields a temporary directory."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        sys.exit(f"cannot run: no namespaces: {os.strerror(ctypes.get_errno())}")
    run("mount", "--make-rprivate", "/")
    run("ip", "link", "set", "lo", "up")
    for directory in ["/run", "/dev/shm"]:
        run("mount", "-t", "tmpfs", "tmpfs", directory)
    with tempfile.TemporaryDirectory(prefix="quorate-") as name:
        scratch = Path(name)
        configure_podman(scratch)
        try:
            yield scratch
        except Exception:
            for container in attempt("podman", "ps", "--all", "--format", "{{.Names}}").stdout.split():
                print(f"--- {container}\n{attempt('podman', 'logs', '--tail', 20, container).stdout}", file=sys.stderr)
            raise
        finally:
            attempt("podman", "rm", "--all", "--force", "--time", 0)
            attempt("umount", "--lazy", scratch / "storage/overlay")


def configure_podman(scratch):
    # podman's defaults may exceed what this process may have.
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    ulimits = [f"nofile={files}:{files}", "nproc=4096:4096"]
    settings = {
        "CONTAINERS_CONF": f"""
            containers = {{ default_ulimits = {json.dumps(ulimits)}, log_driver = "k8s-file", http_proxy = false }}
            engine = {{ runtime = "runc", cgroup_manager = "cgroupfs", events_logger = "file" }}
            network = {{ network_backend = "netavark", network_config_dir = "{scratch}/networks" }}
        """,
        "CONTAINERS_STORAGE_CONF": f"""
            storage = {{ driver = "overlay", graphroot = "{scratch}/storage", runroot = "/run/containers" }}
        """,
    }
    for variable, text in settings.items():
        (scratch / variable).write_text(text)
        os.environ[variable] = str(scratch / variable)


def build_image(program, **variables):
    """Builds the image as `make image` does, and returns its name."""
    return run(ROOT / "deploy/container/build.sh", program, env=os.environ | {"ENGINE": "podman"} | variables)


def check_documents(read):
    """`read` returns a file of the directory share/doc/quorate in a package or image."""
    notices = read("THIRD-PARTY-NOTICES")
    parts = ["RocksDB, in", "LZ4, in", "mimalloc, in", "(tzdb)", "\ntokio 1.", "leaflet.js", "== preact"]
    holders = ["The LevelDB Authors", "Yann Collet", "Microsoft Corporation", "Apache Arrow", "Tokio Contributors", "Agafonkin"]
    assert [text for text in parts + holders if text not in notices] == []
    assert "\nproptest " not in notices, "only tests use this crate"
    requirements = read("REQUIREMENTS")
    assert re.search(r"Processor: \w.*glibc 2\.\d+ .*GLIBCXX_3\.4", requirements, re.DOTALL), requirements


def inspect(container, field):
    return run("podman", "inspect", "--format", f"{{{{{field}}}}}", container)


class Cluster:
    """The commands of an operator and of a clerk, with the directory that `quorate init` writes."""

    def __init__(self, program, inventory):
        self.program = program
        self.directory = inventory.parent / "quorate-cluster"
        run(program, "init", inventory.name, cwd=inventory.parent)

    def bundle(self, machine):
        return self.directory / "machines" / machine

    def open(self, *options):
        run(self.program, "open", "--wait", f"{PATIENCE_SECONDS}s", *options, cwd=self.directory.parent)

    def command(self, context, *words):
        return [self.program, "--context", self.directory / context, "--timeout", "60s", *words]

    def sell(self, person, code=0):
        """Sells a whole ration."""
        answer = run(*self.command("terminal/context.toml", "sell", "-", "--qty", 2), input=person, code=code)
        assert ("DENIED" if code else "GRANTED") in answer, answer

    def wait_until_healthy(self):
        status = self.command("context.toml", "admin", "status", "--check")
        wait_until("the cluster is healthy", lambda: attempt(*status).returncode == 0)

    def verify(self):
        self.wait_until_healthy()
        run(*self.command("context.toml", "admin", "verify"))
