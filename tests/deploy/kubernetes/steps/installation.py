"""Installs the last release with its own chart and samples. Before that, the API server checks today's chart."""

import json
import re
import ssl
from pathlib import Path

import desk
import kubernetes
from helm import CHART, CONSOLE, machines, render, write_console_certificate
from kubectl import Json, kubectl, passes_probe, pods
from sales import Sales
from support import get, passed, run, wait_until

ZONES = ["zone-a", "zone-b", "zone-c"]
# Three nodes, three gateways, a public gateway, the archiver and the console.
POD_COUNT = 9
EVERY_OPTION = {
    "image": {"tag": "1", "pullSecrets": ["registry"]},
    "node": {
        "storage": {"className": "fast"},
        "env": {"QUORATE_LOG": "debug"},
        "podAnnotations": {"example.org/note": "1"},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "database", "operator": "Exists"}],
        "priorityClassName": "high",
        "serviceAccountName": "nodes",
    },
    "gateway": {"tills": True, "service": {"type": "LoadBalancer", "annotations": {"example.org/note": "1"}}},
    "archiver": {"enabled": True, "tolerations": [{"key": "database", "operator": "Exists"}]},
    "console": {"enabled": True},
}


def install_the_last_release(sales: Sales) -> None:
    check_manifests()
    desk.use_binary("old")
    fill_in_samples()
    desk.follow("init")
    check_contradictions()
    desk.follow("install")
    kubernetes.publish("quorate-gateway", desk.OUTSIDE_HOST)
    check_new_pods()
    with desk.in_another_terminal("forward"):
        desk.follow("open")
    desk.use_directory("quorate-cluster")
    desk.wait_until_healthy()
    check_selling(sales)
    passed(f"{run('quorate', '--version')} sells, archives and serves the public")


def check_new_pods() -> None:
    """Checks the pods of a cluster that is not founded yet."""
    wait_until("all pods have an address", lambda: sum("podIP" in it["status"] for it in pods().values()) == POD_COUNT)
    assert [zone_of(pod) for pod in pods("node").values()] == ZONES
    assert len({zone_of(pod) for pod in pods("gateway").values()}) > 1
    for name, pod in (pods("node") | pods("gateway") | pods("public-gateway")).items():
        wait_until(f"{name} is live", lambda pod=pod: passes_probe(pod, "livenessProbe"))
        assert not passes_probe(pod, "readinessProbe"), f"{name} is ready before the cluster is founded"
    passed("all pods are admitted as restricted; nodes run in their zones and gateways in several, live but not ready")


def check_selling(sales: Sales) -> None:
    sales.sell()
    wait_until("the public sees the site", lambda: get("http://quorate-public:7480/v1/sites/11000001"))
    trusts_any = ssl.create_default_context()
    trusts_any.check_hostname, trusts_any.verify_mode = False, ssl.CERT_NONE
    wait_until("the console answers", lambda: get("https://quorate-console:7460/", trusts_any))


def fill_in_samples() -> None:
    inventory = Path("inventory.toml")
    inventory.write_text(re.sub(r"^# (\[|\w+ = )", r"\1", inventory.read_text(), flags=re.MULTILINE) + CONSOLE)
    write_console_certificate(Path())
    desk.edit(inventory, "population = 52_000_000", "population = 100_000\nshards = 2")
    # All workers share the processors of one machine.
    small = "resources: { requests: { cpu: 200m, memory: 128Mi } }"
    desk.edit("values.yaml", "registry.example.org/quorate", "localhost/quorate\n  pullPolicy: Never\n  tag: old")
    desk.edit("values.yaml", "\nnode:", f"\nnode:\n  {small}")
    desk.edit("values.yaml", "\npublicGateway:", f"\npublicGateway:\n  replicas: 1\n  {small}")
    desk.append("values.yaml", f"gateway: {{ {small} }}\n")
    values = Path("values.yaml")
    values.write_text(values.read_text().replace("archiver:\n  enabled: true\n", ""))
    for component in ["archiver", "console"]:
        desk.append("values.yaml", f"{component}: {{ enabled: true, {small} }}\n")


def check_manifests() -> None:
    for options in [{}, EVERY_OPTION]:
        manifests = render("--values", "-", input=json.dumps(options))
        kubectl("apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "--filename", "-", input=manifests)
    passed("the API server accepts the manifests without a warning, also with every option")


def check_contradictions() -> None:
    command = ["helm", "install", "quorate", CHART, "--values", "values.yaml"]
    refusal = run(*command, "--set-json", machines(*reversed(ZONES)), code=1)
    assert 'has zone = "zone-a", but the chart needs "zone-c"' in refusal, refusal
    assert "tills.listen" in run(*command, "--set", "gateway.tills=true", code=1)
    passed("values that contradict a bundle are refused")


def zone_of(pod: Json) -> str:
    return kubernetes.workers[pod["spec"]["nodeName"]].zone
