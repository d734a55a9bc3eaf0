"""Checks what the Helm chart renders, and the bundles of its sample inventory. tests/deploy/kubernetes runs the chart.

Usage: python3 tests/deploy/packaging/helm.py PROGRAM
"""

import json
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

from support import ROOT, attempt, passed, program, provided, run

CHART = ROOT / "deploy/helm/quorate"
VALUES = ["--values", ROOT / "deploy/helm/values.yaml", "--set-json", 'image.repository="localhost/quorate"']
VALUES += ["--set-json", "gateway.replicas=2,publicGateway.replicas=1"]
# What an inventory needs for a console, which starts without its provider.
CONSOLE = """
[[machine]]
address = "quorate-console"
roles = ["console"]

[console]
url = "https://console.example.org"
proxies = ["192.0.2.0/24"]
https = { cert = "console.pem", key = "console.key" }
roles = { support = ["help-desk"] }
provider = { issuer = "https://127.0.0.1:8443", client_id = "console", name_claim = "sub" }
"""


def write_console_certificate(directory: Path) -> None:
    """Writes the files that `CONSOLE` names. No browser connects, so any certificate will do."""
    for kind in ["pem", "key"]:
        shutil.copyfile(ROOT / f"proto/link/tests/by_hand/operator.{kind}", directory / f"console.{kind}")
    (directory / "console.key").chmod(0o600)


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
    options += ["--set", "archiver.enabled=false"]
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


def check_tolerations() -> None:
    def seconds(template: str, *tolerations: dict[str, object]) -> list[int]:
        values = {"archiver": {"enabled": True, "tolerations": tolerations}, "console": {"enabled": True}}
        manifests = render("--values", "-", "--show-only", f"templates/{template}.yaml", input=json.dumps(values))
        return [int(it) for it in re.findall(r"tolerationSeconds: (\d+)", manifests)]

    assert [seconds(it) for it in ["nodes", "gateways", "archiver", "console"]] == [[], [10] * 4, [10] * 2, [10] * 2]
    own = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 90}
    assert seconds("archiver", own) == [90, 10]
    assert seconds("archiver", {"operator": "Exists"}) == []
    assert seconds("archiver", {"operator": "Exists", "effect": "NoSchedule"}, {"key": "database"}) == [10, 10]
    passed("the pods of Deployments leave a lost worker after 10 s, unless the values say otherwise")


def check_internal_service() -> None:
    outside = "gateway.service.type=LoadBalancer,gateway.service.port=443"
    manifests = render("--set", outside, "--show-only", "templates/gateways.yaml")
    (internal,) = [it for it in manifests.split("\n---\n") if "publishNotReadyAddresses: true" in it]
    for part in ["name: quorate-gateway-internal", "type: ClusterIP", "port: 7400"]:
        assert part in internal, part
    passed("only the internal Service includes unready gateways, and it stays inside Kubernetes")


def check_budgets() -> None:
    def budgets(template: str, *words: str) -> list[str]:
        manifests = render(*words, "--show-only", f"templates/{template}.yaml")
        return re.findall(r"^  ((?:maxUnavailable|minAvailable): .*)$", manifests, re.MULTILINE)

    assert budgets("nodes") == ["minAvailable: 2"]
    assert budgets("nodes", "--set-json", machines(*"abcab", names=range(1, 6))) == ["minAvailable: 4"]
    five = ["--set", "node.shardReplicas=5", "--set-json", machines(*"abcabc", names=range(1, 7))]
    assert budgets("nodes", *five) == ["minAvailable: 4"]
    assert budgets("gateways") == ["maxUnavailable: 1"] * 2
    passed("the budget of the nodes names how many must stay, so it also counts a node without a pod")


def check_inventory(quorate: Path, scratch: Path) -> None:
    sample = ROOT / "deploy/helm/inventory.toml"
    advice = attempt(quorate, "init", sample, "--dir", scratch / "sample")
    assert advice.returncode == 0 and not re.search("SSH|quorate deploy|only one machine", advice.stdout), advice.stdout
    inventory, directory = scratch / "archiving.toml", scratch / "archiving"
    inventory.write_text(sample.read_text() + CONSOLE)
    write_console_certificate(scratch)
    run(quorate, "init", inventory, "--dir", directory)
    check_internal_address(directory)
    assert "forwarded_for" in (directory / "machines/quorate-public/public-gateway.toml").read_text()
    passed("with the inventory, the archiver and the console dial the internal Service, and the ingress is believed")


def check_internal_address(directory: Path) -> None:
    for machine in ["quorate-archiver", "quorate-console"]:
        (context,) = (directory / "machines" / machine).glob("*context.toml")
        assert '["quorate-gateway-internal:7400"]' in context.read_text(), f"{context}:\n{context.read_text()}"


def main():
    quorate = program()
    if not shutil.which("promtool"):
        sys.exit("cannot run: apt-get install prometheus")
    os.environ["PATH"] = f"{provided('kubernetes')}:{os.environ['PATH']}"
    with tempfile.TemporaryDirectory(prefix="quorate-") as scratch:
        check_values()
        check_monitoring(Path(scratch))
        check_accounts_and_affinity()
        check_console()
        check_tolerations()
        check_internal_service()
        check_budgets()
        check_inventory(quorate, Path(scratch))


if __name__ == "__main__":
    main()
