"""Starts Kubernetes with the scripts in machines/, and switches its workers on and off.

The suite, the control plane and the object store share the address HUB on a bridge. Worker N has 10.200.0.1N there, and its pods
have 10.244.N.0/24.
"""

import json
import os
import subprocess
from pathlib import Path

from kubectl import NAMESPACE, is_ready, kubectl, objects
from support import run, wait_until

STATE = Path(os.environ["STATE"])
HUB = "10.200.0.1"
SERVICES = "10.96.0.0/24"
SCRIPTS = Path(__file__).resolve().parent / "machines"
# Each volume is used once: by the installation, in place of a lost one, or by the recovery.
VOLUMES_PER_WORKER = 3


class Worker:
    """A machine with local volumes."""

    def __init__(self, number: int, zone: str) -> None:
        self.number, self.zone = number, zone
        self.name, self.address = f"worker-{number}", f"10.200.0.1{number}"

    def power_on(self) -> None:
        command = [str(SCRIPTS / "isolate.sh"), str(SCRIPTS / "worker.sh"), str(self.number), self.zone]
        with (STATE / f"log/{self.name}.log").open("a") as log:
            self.process = subprocess.Popen(command, stdout=log, stderr=log)
        inside = wait_until(f"{self.name} has a network", self.isolated_process)
        peer = ["name", "eth0", "address", f"02:00:00:00:01:0{self.number}", "netns", inside]
        run("ip", "link", "add", self.name, "type", "veth", "peer", *peer)
        run("ip", "link", "set", self.name, "master", "hub", "up")
        run("ip", "route", "replace", f"10.244.{self.number}.0/24", "via", self.address)

    def power_off(self) -> None:
        # The link goes first, so that no peer learns that its connections are closed.
        run("ip", "link", "delete", self.name)
        self.process.terminate()
        self.process.wait()

    def wait_until_ready(self) -> None:
        wait_until(f"{self.name} is ready", lambda: is_ready(objects("nodes").get(self.name)))

    def route_services(self) -> None:
        """From now on, the suite reaches Services through this worker's kube-proxy."""
        run("ip", "route", "replace", SERVICES, "via", self.address)

    def create_volumes(self) -> None:
        here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [self.name]}]}
        for index in range(VOLUMES_PER_WORKER):
            path = STATE / f"volumes/{self.name}-{index}"
            # A new file system is not empty.
            (path / "lost+found").mkdir(mode=0o700, parents=True)
            spec = {
                "capacity": {"storage": "1Ti"},
                "accessModes": ["ReadWriteOnce"],
                "storageClassName": "local",
                "local": {"path": str(path)},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
            }
            volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": path.name}, "spec": spec}
            kubectl("create", "--filename", "-", input=json.dumps(volume))

    def isolated_process(self) -> str | None:
        """The id of a process in the worker's network, once there is one."""
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        return next((it for it in children if os.readlink(f"/proc/{it}/ns/net") != os.readlink("/proc/self/ns/net")), None)


# The workers that were added, by name.
workers: dict[str, Worker] = {}


def start(*zones: str) -> None:
    """Starts the control plane and a worker in each zone. They end with the namespaces of the suite."""
    os.environ |= {"HUB": HUB, "SERVICES": SERVICES, "NAMESPACE": NAMESPACE}
    (STATE / "log").mkdir()
    run(SCRIPTS / "control-plane.sh")
    add_workers(*zones)
    workers["worker-1"].route_services()


def add_workers(*zones: str) -> None:
    added = [Worker(number, zone) for number, zone in enumerate(zones, len(workers) + 1)]
    for worker in added:
        workers[worker.name] = worker
        worker.power_on()
        worker.create_volumes()
    for worker in added:
        worker.wait_until_ready()


def publish(service: str, host: str) -> None:
    """Takes the place of a load balancer: the suite, but no pod, resolves `host` to the address of a Service."""
    address = objects("services")[service]["spec"]["clusterIP"]
    (STATE / "hosts").write_text(f"127.0.0.1 localhost\n{address} {host}\n")
