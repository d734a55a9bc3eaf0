"""Changes revocations and keys through the Secrets of running pods."""

import base64
import shutil
import subprocess
from pathlib import Path

import desk
from kubectl import kubectl, objects, pod_ids, pods
from sales import Sales
from support import attempt, passed, run, wait_until

OPERATOR = "night-shift"


def revoke_and_go_back(sales: Sales) -> None:
    run("quorate", "pki", "issue", "operator", OPERATOR, "--roles", "cluster")
    shutil.copytree("quorate-cluster", "older-copy")
    assert all(it.returncode == 0 for it in ask_each_gateway())
    desk.follow("revoke")
    wait_until_refused()
    desk.wait_until_healthy()
    passed("a revocation reaches all running gateways")

    assert "older copy" in run("./secrets.sh", "older-copy", code=2)
    passed("secrets.sh refuses an older copy")
    for bundle in Path("older-copy/machines").iterdir():
        secret = kubectl("create", "secret", "generic", bundle.name, f"--from-file={bundle}", "--dry-run=client", "--output=yaml")
        kubectl("replace", "--filename", "-", input=secret)
    # Once all gateways have gone back, a comparison between them would show nothing.
    wait_until("all gateways have the older files", lambda: all(it.returncode == 0 for it in ask_each_gateway()))
    problem = wait_until("the status names each gateway that went back", problem_of_all_gateways)
    passed(f"with the Secrets of an older copy, the status says: {problem}")

    run("./secrets.sh")
    wait_until_refused()
    desk.wait_until_healthy()
    sales.sell()
    passed("the current Secrets end the problem")


def rotate_token_keys(sales: Sales) -> None:
    keys, servers = token_keys(), pod_ids("gateway") | pod_ids("node")
    with sales.without_failure():
        assert "token-keys waits" in desk.follow("rotate")
        assert token_keys() > keys
        # This skips the days for which the old key is still accepted, so the terminal has to log in again.
        assert "token-keys: replaced" in run(
            "quorate", "pki", "rotate", "token-keys", "--stolen", "--deploy-with", "./secrets.sh"
        )
        assert token_keys().isdisjoint(keys) and servers <= pod_ids()
        desk.wait_until_healthy()
        sales.sell()
        passed("the token keys are replaced without a restart of a gateway or a node")


def renew_certificates(sales: Sales) -> None:
    clients = pod_ids("archiver") | pod_ids("console")
    servers = pod_ids() - clients
    with sales.without_failure():
        assert "certificates: replaced" in run("quorate", "pki", "rotate", "certificates", "--deploy-with", "./secrets.sh")
        renewed = pod_ids()
        assert servers <= renewed and clients.isdisjoint(renewed)
        run("./secrets.sh")
        assert pod_ids() == renewed
        desk.wait_until_healthy()
        passed("new certificates restart only the archiver and the console, and unchanged Secrets restart nothing")


def ask_each_gateway() -> list[subprocess.CompletedProcess[str]]:
    status = ["quorate", "admin", "status", "--context", f"older-copy/operators/{OPERATOR}/context.toml", "--timeout", "5s"]
    return [attempt(*status, "--gateway", f"{pod['status']['podIP']}:7400") for pod in pods("gateway").values()]


def wait_until_refused() -> None:
    wait_until(
        "all gateways refuse the operator",
        lambda: all(it.returncode != 0 and "revoked" in it.stdout.lower() for it in ask_each_gateway()),
    )


def problem_of_all_gateways() -> str | None:
    names = pods("gateway").keys()
    status = attempt("quorate", "admin", "status", "--check")
    problems = [
        line.strip("- ") for line in status.stdout.splitlines() if "went back" in line and all(it in line for it in names)
    ]
    return problems[0] if problems and status.returncode != 0 else None


def token_keys() -> set[str]:
    text = base64.b64decode(objects("secrets")["quorate-gateway"]["data"]["token-keys"]).decode()
    return {line for line in text.splitlines() if line and not line.startswith("#")}
