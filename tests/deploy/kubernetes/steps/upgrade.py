"""Upgrades to today's chart and binary by upgrading.md, with the values of the last release."""

import re
import shutil
from pathlib import Path

import desk
from helm import CHART, check_internal_address
from kubectl import objects, pod_ids, pods
from sales import Sales
from support import attempt, passed, run, wait_until

from steps.installation import POD_COUNT


def upgrade_under_load(sales: Sales) -> None:
    with sales.without_failure():
        desk.follow("prepare")
        desk.use_binary("new")
        shutil.rmtree("quorate")
        shutil.copytree(CHART, "quorate")
        desk.edit("values.yaml", "tag: old", "tag: new")
        before = pod_ids()
        assert "No node was restarted" in desk.follow("kubernetes-chart")
        wait_for_controllers()
        assert pod_ids() == before
        passed("helm upgrade restarts no node, and no pod of a paused Deployment")

        desk.follow("kubernetes-nodes")
        desk.follow("kubernetes-deployments")
        wait_until("the old pods have ended", lambda: len(objects("pods")) == POD_COUNT)
        version, running = run("quorate", "version"), desk.follow("kubernetes-running")
        assert running.count(version) == POD_COUNT, running
        desk.follow("finish")
        desk.follow("internal-address")
        check_internal_address(Path("quorate-cluster"))
        desk.wait_until_healthy()
        passed(f"all pods run {version}; the archiver and the console dial the internal Service")
    sales.verify()
    listed = run("quorate", "admin", "gateways")
    assert all(name in listed for name in pods("gateway")), listed
    findings = attempt("kubectl", "exec", "quorate-node-1-0", "--", "/usr/bin/quorate", "doctor").stdout
    assert re.search(r"ok +names", findings), findings
    passed("admin gateways names each pod, and doctor accepts the address of a node's Service")


def wait_for_controllers() -> None:
    def have_seen_all() -> bool:
        workloads = objects("statefulsets,deployments").values()
        return all(it["status"]["observedGeneration"] == it["metadata"]["generation"] for it in workloads)

    wait_until("the controllers have seen the change", have_seen_all)
