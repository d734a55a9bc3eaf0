"""Takes a pod, a volume and a worker away from a cluster that keeps selling."""

import json
import os
import time

import desk
import kubernetes
from kubectl import evict, is_ready, kubectl, objects, pod_ids, pods, wait_for_pod
from sales import Sales
from support import passed, run, wait_until

from steps.upgrade import wait_for_controllers

FIRST, SECOND = "quorate-node-1-0", "quorate-node-2-0"
# Kubernetes notices a lost worker after about 50 s, and the chart waits 10 s. The rest is a margin for a busy machine.
ARCHIVER_ABSENT_SECONDS_MAX = 120


def evict_a_node(sales: Sales) -> None:
    before, volume = pod_ids(), volume_of(FIRST)
    run("helm", "upgrade", "quorate", "./quorate", "--values", "values.yaml", "--set", "node.resources.limits.memory=7Gi")
    wait_for_controllers()
    assert pod_ids() == before

    # A finalizer keeps the ended pod, so that its exit code can be read and its successor waits.
    set_finalizers(FIRST, ["example.org/test"])
    wait_until("one node may be evicted", lambda: evict(FIRST) is None)
    ended = wait_until("it ends", lambda: objects("pods")[FIRST]["status"]["containerStatuses"][0]["state"].get("terminated"))
    assert ended["exitCode"] == 0, ended
    refusal = evict(SECOND)
    assert refusal and "disruption budget" in refusal, refusal
    sales.sell()
    set_finalizers(FIRST, [])

    wait_for_pod(FIRST)
    successor = pods()[FIRST]["spec"]
    assert successor["nodeName"] == "worker-1" and volume_of(FIRST) == volume
    assert successor["containers"][0]["resources"]["limits"]["memory"] == "7Gi"
    desk.wait_until_healthy()

    # A node that has no pod at all counts as unavailable too.
    kubectl("scale", "statefulset/quorate-node-1", "--replicas=0")
    wait_until("its pod is gone", lambda: FIRST not in objects("pods"))
    wait_until("the budget has seen that", lambda: objects("pdb")["quorate-nodes"]["status"]["expectedPods"] == 2)
    assert "disruption budget" in (evict(SECOND, dry_run=True) or "")
    kubectl("scale", "statefulset/quorate-node-1", "--replicas=1")
    wait_for_pod(FIRST)
    desk.wait_until_healthy()
    sales.verify()
    wait_until("the next node may be evicted", lambda: evict(SECOND, dry_run=True) is None)
    passed("one node is evicted at a time; sales go on, and it returns with its volume and the new settings")


def lose_a_volume(sales: Sales) -> None:
    volume = volume_of(SECOND)
    desk.follow("replace-volume")
    wait_for_pod(SECOND)
    assert volume_of(SECOND) != volume
    desk.wait_until_healthy()
    sales.verify()
    passed("a node fills a new volume from the others")


def lose_a_worker(sales: Sales) -> None:
    ((archiver, pod),) = pods("archiver").items()
    lost = kubernetes.workers[pod["spec"]["nodeName"]]
    next(it for it in kubernetes.workers.values() if it is not lost).route_services()
    on_it = ["pods", f"--field-selector=spec.nodeName={lost.name}"]
    victims, variables = ", ".join(objects(*on_it)), os.environ | {"WORKER": lost.name}

    with sales.without_failure():
        lost_at = time.monotonic()
        lost.power_off()
        wait_until(
            "a new archiver is ready", lambda: any(is_ready(it) for name, it in pods("archiver").items() if name != archiver)
        )
        seconds = time.monotonic() - lost_at
        assert seconds < ARCHIVER_ABSENT_SECONDS_MAX, f"the archiver was absent for {seconds:.0f} s"
        passed(f"{lost.name} was lost with {victims}; a new archiver was ready after {seconds:.0f} s")

        desk.follow("worker-lost", env=variables)
        wait_until("the lost worker's pods are deleted", lambda: not objects(*on_it))
        lost.power_on()
        lost.wait_until_ready()
        desk.follow("worker-back", env=variables)
        desk.wait_until_healthy()
        passed("the worker has returned, and its node has caught up")
    sales.verify()


def volume_of(pod: str) -> str:
    return str(objects("persistentvolumeclaims")[f"data-{pod}"]["spec"]["volumeName"])


def set_finalizers(pod: str, finalizers: list[str]) -> None:
    kubectl("patch", "pod", pod, "--type=merge", "--patch", json.dumps({"metadata": {"finalizers": finalizers}}))
