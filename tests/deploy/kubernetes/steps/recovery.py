"""Loses two nodes and then everything, and recovers the cluster from its archive."""

from datetime import UTC, datetime
from pathlib import Path

import desk
import kubernetes
from helm import check_internal_address
from kubectl import is_ready, kubectl, objects, pods
from sales import Sales
from support import attempt, passed, run, wait_until

from steps.installation import check_new_pods, check_selling

SUCCESSOR = Path("quorate-cluster-r1")


def lose_the_majority(sales: Sales) -> None:
    # A disaster loses the sales of its last seconds. The suite waits for the archive, so that it can expect every sale.
    sold_until = datetime.now(UTC)
    wait_until("the archive has all sales", lambda: archived_until() > sold_until)
    kubectl("scale", "statefulset", "quorate-node-2", "quorate-node-3", "--replicas=0")
    wait_until("no gateway is ready", lambda: not any(map(is_ready, pods("gateway").values())))
    wait_until("the outside address leads to no gateway", lambda: not answers())
    assert answers("--gateway", "quorate-gateway-internal:7400")

    recover = ["quorate", "recover", "--yes", "--no-deploy", "--wait", "5s"]
    assert "add --gateways-stopped" in run(*recover, code=2)
    # At a terminal, which `script` provides, it asks, and a habitual answer is not enough.
    refusal = run("script", "--quiet", "--return", "--command", " ".join(recover), "/dev/null", input="y\n", code=2)
    assert "type `gateways-stopped`" in refusal, refusal
    with desk.in_another_terminal("forward"):
        wait_until("a gateway answers at the forwarded port", lambda: answers("--gateway", "127.0.0.1:7400"))
        refusal = run(*recover, "--gateways-stopped", "--gateway", "127.0.0.1:7400", code=2)
    assert "answers" in refusal and not SUCCESSOR.exists(), refusal
    passed("unready gateways answer at the internal Service and at a forwarded port, and recover refuses beside them")


def recover_from_nothing(sales: Sales) -> None:
    desk.follow("stop")
    check_uninstalled()
    desk.follow("delete-claims")
    assert not objects("pods,persistentvolumeclaims")
    kubectl("delete", "secret", *bundles())

    with desk.in_another_terminal("recover") as recover:
        wait_until("recover has written the bundles", lambda: recover.poll() is not None or SUCCESSOR.exists())
        assert recover.poll() is None, desk.output("recover")
        desk.follow("install-successor")
        kubernetes.publish("quorate-gateway", desk.OUTSIDE_HOST)
        check_new_pods()
        with desk.in_another_terminal("forward"):
            assert recover.wait(600) == 0 and "RECOVERED:" in desk.output("recover"), desk.output("recover")
    desk.use_directory(SUCCESSOR.name)
    check_internal_address(SUCCESSOR)
    desk.wait_until_healthy()
    sales.verify()
    passed(f"the successor has all {sales.granted} sales")
    check_selling(sales)
    passed("the terminal sells with its old context")


def check_uninstalled() -> None:
    claims = objects("persistentvolumeclaims").values()
    assert len(claims) == 3 and not any({"deletionTimestamp", "ownerReferences"} & it["metadata"].keys() for it in claims)
    assert objects("secrets").keys() == {*bundles(), "quorate-archive-credentials"}
    passed("helm uninstall keeps volumes and Secrets")


def bundles() -> list[str]:
    return [it.name for it in Path("quorate-cluster/machines").iterdir()]


def archived_until() -> datetime:
    return datetime.fromisoformat(desk.admin("status")["archives"][0]["report"]["restorable_until"])


def answers(*options: str) -> bool:
    """Whether a gateway returns a status, however bad that is."""
    return '"problems"' in attempt("quorate", "--output", "json", "admin", "status", *options).stdout
