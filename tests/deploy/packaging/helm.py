"""Installs the Helm chart into a real Kubernetes control plane, runs its pods with podman, and sells.

Usage: python3 tests/deploy/packaging/helm.py PROGRAM
"""

import json
import os
import re
import shutil
from pathlib import Path

from kubernetes import ZONES, Kubelet, control_plane, evict, kubectl, objects
from support import DENIED, PEOPLE, ROOT, Cluster, build_image, get, need, passed, program, provided, run, sandbox, wait_until

CHART = ROOT / "deploy/helm/quorate"
VALUES = ["--values", ROOT / "deploy/helm/values.yaml", "--set-json", 'image.repository="localhost/quorate"']
VALUES += ["--set-json", "gateway.replicas=2,publicGateway.replicas=1"]
NODES = ["quorate-node-1-0", "quorate-node-2-0", "quorate-node-3-0"]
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
    "console": {"enabled": True},
}


def machines(*zones, names=(1, 2, 3)):
    listed = [{"name": f"quorate-node-{name}", "zone": zone} for name, zone in zip(names, zones, strict=False)]
    return f"node.machines={json.dumps(listed)}"


def render(*words, **options):
    return run("helm", "template", "quorate", CHART, *VALUES, *words, **options)


def check_values():
    run("helm", "lint", "--strict", CHART, *VALUES)
    for value, words in [
        (machines("a", "b"), "machines"),
        (machines("a", "b", ""), "zone"),
        (machines("a", "b", "c", names=(1, 2, "X")), "name"),
        (machines("a", "b", "c", names=(1, 2, 2)), "two machines have the name quorate-node-2"),
        ('image.repository=""', "repository"),
        ('node.storage.size="50 GB"', "size"),
        ("gateway.replicas=0", "replicas"),
        ("gateway.replica=2", "replica"),
    ]:
        refusal = render("--set-json", value, code=1)
        assert words in refusal, refusal
    passed("helm lint passes, and eight wrong values are refused")


def check_monitoring(scratch):
    options = ["--set", "monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.labels.team=a"]
    manifests = render(*options, "--show-only", "templates/monitoring.yaml")
    assert sorted(re.findall(r"targetLabel: job, replacement: ([\w-]+)", manifests)) == ["quorate-gateway", "quorate-node"]
    archiving = render(*options, "--set", "archiver.enabled=true")
    for part in ["replacement: quorate-archiver", "/etc/quorate/archiver.toml", '"quorate-archive-credentials"']:
        assert part in archiving, part
    recorded = "record: quorate:archiver_expected"
    assert recorded in archiving and recorded not in manifests
    rendered = scratch / "rules.yaml"
    rendered.write_text(archiving.split("kind: PrometheusRule")[1].split("\nspec:")[1].split("\n---")[0])
    run("promtool", "check", "rules", rendered)
    rendered.write_text(manifests.split("kind: PrometheusRule")[1].split("\nspec:")[1].removesuffix("---"))
    found = [
        run("promtool", "check", "rules", file).splitlines()[1] for file in [rendered, ROOT / "deploy/monitoring/alerts.yaml"]
    ]
    assert found[0] == found[1], found
    passed(f"promtool accepts the PrometheusRule: {found[0].strip()}")


def check_accounts_and_affinity() -> None:
    components = ["node", "gateway", "publicGateway", "archiver"]
    accounts = ",".join(f"{name}.serviceAccountName={name.lower()}" for name in components)
    manifests = render("--set", f"archiver.enabled=true,archiver.credentialsSecret=,{accounts}")
    found = re.findall(r'^      serviceAccountName: "(\w+)"$', manifests, re.MULTILINE)
    assert sorted(found) == ["archiver", "gateway", "node", "node", "node", "publicgateway"], found
    assert "envFrom" not in manifests and "serviceAccountName" not in render()
    for shared in ["archiver.serviceAccountName=default", f"{accounts},publicGateway.serviceAccountName=archiver"]:
        refusal = render("--set", f"archiver.enabled=true,{shared}", code=1)
        assert "has the archiver's service account" in refusal, refusal
    sticky = [it for it in manifests.split("\n---\n") if "sessionAffinity: ClientIP" in it]
    assert len(sticky) == 1 and 'name: "quorate-public"' in sticky[0], sticky
    passed("each component has its service account, none shares the archiver's, and visitors stay with one public pod")


def check_console() -> None:
    manifests = render("--set", "console.enabled=true", "--show-only", "templates/console.yaml")
    for part in ["args: [console, --config, /etc/quorate/console.toml]", "type: ClusterIP", "tcpSocket: { port: staff }"]:
        assert part in manifests, part
    assert "port: metrics" not in manifests and "quorate-console" not in render()
    passed("the console is off by default, and has one pod behind an internal Service")


def check_inventory(quorate: Path, scratch: Path) -> None:
    head, archive = (ROOT / "deploy/helm/inventory.toml").read_text().split("in the values:\n")
    inventory, directory = scratch / "archiving.toml", scratch / "archiving"
    inventory.write_text(head + "\n" + re.sub(r"^# ", "", archive, flags=re.MULTILINE))
    run(quorate, "init", inventory, "--dir", directory)
    assert '["quorate-gateway:7400"]' in (directory / "machines/quorate-archiver/context.toml").read_text()
    assert "forwarded_for" in (directory / "machines/quorate-public/public-gateway.toml").read_text()
    passed("with the inventory, the archiver dials the Service, and the public gateway believes the ingress")


def check_manifests():
    for options in [{}, EVERY_OPTION]:
        manifests = render("--values", "-", input=json.dumps(options))
        kubectl("apply", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "--filename", "-", input=manifests)
    passed("the API server accepts the manifests without a warning, also with every option")


def install(cluster):
    for bundle in (cluster.directory / "machines").iterdir():
        kubectl("create", "secret", "generic", bundle.name, f"--from-file={bundle}")
    command = ["helm", "install", "quorate", CHART, *VALUES]
    refusal = run(*command, "--set-json", machines(*reversed(ZONES)), code=1)
    assert 'has zone = "zone-a", but the chart needs "zone-c"' in refusal, refusal
    assert "tills.listen" in run(*command, "--set", "gateway.tills=true", code=1)
    passed("values that contradict a bundle are refused")
    run(*command)
    wait_until("six pods are scheduled", lambda: len(scheduled()) == 6)
    pods = scheduled()
    assert [pods[name]["spec"]["nodeName"] for name in NODES] == ZONES
    assert len({pod["spec"]["nodeName"] for pod in named(pods, "quorate-gateway")}) == 2
    passed("all pods are admitted as restricted; each node is scheduled into its zone, and the gateways into different ones")
    return pods


def scheduled():
    return {pod["metadata"]["name"]: pod for pod in objects("pods") if "nodeName" in pod["spec"]}


def named(pods, prefix):
    return [pod for name, pod in pods.items() if name.startswith(prefix)]


def start(kubelet, pods, cluster):
    for pod in pods.values():
        kubelet.start(pod)
    for name, pod in pods.items():
        wait_until(f"{name} is live", lambda pod=pod: kubelet.probe(pod, "livenessProbe"))
        assert not kubelet.probe(pod, "readinessProbe"), f"{name} is ready before the cluster is founded"
    # In place of the load balancer that the inventory names.
    gateways = [kubelet.address(pod, "clients") for pod in named(pods, "quorate-gateway")]
    for context in cluster.directory.rglob("context.toml"):
        context.write_text(context.read_text().replace('"gateway.example.org:7400"', json.dumps(gateways)[1:-1]))
    cluster.open("--gateway", gateways[0])
    for pod in pods.values():
        kubelet.report_ready(pod)
    cluster.sell(PEOPLE[0])
    public = kubelet.address(named(pods, "quorate-public")[0], "clients")
    wait_until("the public sees the site", lambda: get(f"http://{public}/v1/sites/11000001"))
    passed("the pods start from their secrets, answer their probes, and sell")


def check_upgrade_and_eviction(kubelet, cluster):
    assert "No node was restarted" in run(
        "helm", "upgrade", "quorate", CHART, *VALUES, "--set", "node.resources.limits.memory=7Gi"
    )
    wait_until(
        "the controller has seen it", lambda: all(it["status"]["observedGeneration"] == 2 for it in objects("statefulsets"))
    )
    assert not any("deletionTimestamp" in pod["metadata"] for pod in objects("pods"))
    passed("helm upgrade restarts no node")

    wait_until("one node may be evicted", lambda: evict(NODES[0]).returncode == 0)
    kubelet.stop(NODES[0])
    successor = wait_until("the pod is replaced", lambda: scheduled().get(NODES[0]))
    refusal = evict(NODES[1]).stdout
    assert "disruption budget" in refusal, refusal
    cluster.sell(PEOPLE[1])
    assert successor["spec"]["nodeName"] == ZONES[0]
    assert successor["spec"]["containers"][0]["resources"]["limits"]["memory"] == "7Gi"
    kubelet.start(successor)
    kubelet.report_ready(successor)
    cluster.verify()
    cluster.sell(PEOPLE[0], code=DENIED)
    wait_until("the next node may be evicted", lambda: evict(NODES[1]).returncode == 0)
    passed("one node is evicted at a time; sales go on, and it returns with its volume and the new settings")


def check_uninstall():
    run("helm", "uninstall", "quorate")
    claims = objects("persistentvolumeclaims")
    assert len(claims) == 3 and not any({"deletionTimestamp", "ownerReferences"} & claim["metadata"].keys() for claim in claims)
    assert len(objects("secrets")) == 5
    passed("helm uninstall keeps volumes and secrets")


def main():
    quorate = program()
    need(promtool="prometheus", openssl="openssl")
    os.environ["PATH"] = f"{provided('kubernetes')}:{os.environ['PATH']}"
    with sandbox() as scratch:
        check_values()
        check_monitoring(scratch)
        check_accounts_and_affinity()
        check_console()
        check_inventory(quorate, scratch)
        build_image(quorate)
        shutil.copy(ROOT / "deploy/helm/inventory.toml", scratch)
        cluster = Cluster(quorate, scratch / "inventory.toml")
        with control_plane(scratch / "kubernetes"):
            check_manifests()
            pods = install(cluster)
            kubelet = Kubelet(scratch / "volumes")
            start(kubelet, pods, cluster)
            check_upgrade_and_eviction(kubelet, cluster)
            check_uninstall()


if __name__ == "__main__":
    main()
