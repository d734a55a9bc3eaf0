"""Reads and changes the objects of Kubernetes."""

import json
from typing import Any

from support import attempt, get, run, wait_until

NAMESPACE = "rations"

Json = dict[str, Any]


def kubectl(*words: object, **options: Any) -> str:
    return str(run("kubectl", *words, **options))


def objects(kind: str, *options: str) -> dict[str, Json]:
    """The objects of a kind, by name."""
    return {it["metadata"]["name"]: it for it in json.loads(kubectl("get", kind, "--output=json", *options))["items"]}


def pods(component: str | None = None) -> dict[str, Json]:
    """The pods that are not being deleted, by name."""
    found = objects("pods", "--selector", "app.kubernetes.io/component" + (f"={component}" if component else ""))
    return {name: pod for name, pod in found.items() if "deletionTimestamp" not in pod["metadata"]}


def pod_ids(component: str | None = None) -> set[str]:
    """Unlike its name, the id of a node's pod changes when the pod is replaced."""
    return {pod["metadata"]["uid"] for pod in pods(component).values()}


def is_ready(pod_or_worker: Json | None) -> bool:
    conditions = pod_or_worker["status"].get("conditions", []) if pod_or_worker else []
    return any(it["type"] == "Ready" and it["status"] == "True" for it in conditions)


def wait_for_pod(name: str) -> None:
    wait_until(f"{name} is ready", lambda: is_ready(pods().get(name)))


def passes_probe(pod: Json, kind: str) -> bool:
    (container,) = pod["spec"]["containers"]
    request, address = container[kind]["httpGet"], pod["status"].get("podIP")
    (port,) = [it["containerPort"] for it in container["ports"] if it["name"] == request["port"]]
    return bool(address) and get(f"http://{address}:{port}{request['path']}") is not None


def evict(pod: str, *, dry_run: bool = False) -> str | None:
    """Evicts a pod as `kubectl drain` does. Returns the refusal, if there is one."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
    path = f"/api/v1/namespaces/{NAMESPACE}/pods/{pod}/eviction" + ("?dryRun=All" if dry_run else "")
    ended = attempt("kubectl", "create", "--raw", path, "--filename", "-", input=json.dumps(eviction))
    return ended.stdout if ended.returncode else None
