"""Builds the image, and runs the cluster of compose.yaml with podman.

Usage: python3 tests/deploy/packaging/container.py PROGRAM
"""

import json
import os
import re
import shutil
import urllib.parse
from pathlib import Path

from support import (
    DENIED,
    PEOPLE,
    ROOT,
    Cluster,
    attempt,
    build_image,
    check_documents,
    get,
    inspect,
    need,
    passed,
    program,
    run,
    sandbox,
    wait_until,
)

# Owns the bundles, as the user who ran `quorate init` does.
USER = 1234
PROMETHEUS_IMAGE = "localhost/prometheus"


def container(service):
    return run("podman", "ps", "--all", "--quiet", "--filter", f"label=com.docker.compose.service={service}")


def log(service):
    return attempt("podman", "logs", container(service)).stdout


def query(expression):
    """The values of a query, by instance."""
    answer = get(f"http://127.0.0.1:9090/api/v1/query?query={urllib.parse.quote(expression)}")
    series = json.loads(answer)["data"]["result"] if answer else []
    return {it["metric"].get("instance"): float(it["value"][1]) for it in series}


def build_prometheus_image(scratch):
    """From this machine's Prometheus, so that no registry is needed."""
    context, prometheus = scratch / "prometheus", shutil.which("prometheus")
    run("install", "-D", prometheus, context / "files/prometheus-server")
    run(ROOT / "deploy/container/libraries.sh", prometheus, context / "files")
    (context / "Containerfile").write_text('FROM scratch\nCOPY files/ /\nENTRYPOINT ["/prometheus-server"]\n')
    run("podman", "build", "--tag", PROMETHEUS_IMAGE, context)


def check_image(quorate):
    image = build_image(quorate)
    assert inspect(image, ".Config.User") == "65532:65532"
    version = run(quorate, "--version")
    assert run("podman", "run", "--rm", image, "--version") == version
    passed(f"the image from scratch has {int(inspect(image, '.Size')) >> 20} MiB, and does not run as root")
    documents = Path(run("podman", "image", "mount", image)) / "usr/share/doc"
    check_documents(lambda name: (documents / "quorate" / name).read_text())
    assert "libc6: glibc 2." in (documents / "SOURCES").read_text() and (documents / "libstdc++6/copyright").is_file()
    run("podman", "image", "unmount", image)
    assert inspect(image, 'index .Labels "org.opencontainers.image.version"') == version.split()[1]
    passed("it has the version of the binary, and the licences of all that it contains")
    derived = build_image(quorate, BASE=image, IMAGE="localhost/derived")
    assert run("podman", "run", "--rm", derived, "--version") == version
    passed("an image can be built on another base")


def check_limits():
    """compose.yaml allows 512 MiB, and one core for a node."""
    resources = re.search(r"resources .*", log("node-1"))[0]
    assert "memory_mib=512 threads=1 block_cache_mib=26 " in resources, resources
    assert "accepts only 8738 connections of terminals" in log("gateway"), log("gateway")
    passed(f"processes follow the limits of their containers: {resources}")


def check_monitoring():
    wait_until("Prometheus has scraped five processes", lambda: list(query("up").values()) == [1] * 5)
    wait_until("it has counted the sale", lambda: query("sum(quorate_gateway_sales_total) > 0"))
    assert "QuorateNodeDown" in get("http://127.0.0.1:9090/api/v1/rules")
    passed("Prometheus scrapes all processes, and has the alerts")


def check_lost_node(cluster):
    node = container("node-1")
    run("podman", "kill", node)
    cluster.sell(PEOPLE[1])
    wait_until("its alert is pending", lambda: "node-1:7591" in query('ALERTS{alertname="QuorateNodeDown"}'))
    run("podman", "start", node)
    cluster.verify()
    passed("sales go on while a container is killed, and its node catches up")


def main():
    quorate = program()
    need(prometheus="prometheus", **{"podman-compose": "podman-compose"})
    with sandbox() as scratch:
        check_image(quorate)
        build_prometheus_image(scratch)
        for name in ["container", "monitoring"]:
            shutil.copytree(ROOT / "deploy" / name, scratch / name, ignore=shutil.ignore_patterns("quorate-cluster", ".env"))
        project = scratch / "container"
        cluster = Cluster(quorate, project / "inventory.toml")
        run("chown", "-R", USER, cluster.directory / "machines")
        (project / ".env").write_text(f"QUORATE_UID={USER}\n")

        def compose(*words):
            run("podman-compose", *words, cwd=project, env=os.environ | {"PROMETHEUS_IMAGE": PROMETHEUS_IMAGE})

        compose("up", "-d")
        cluster.open()
        cluster.sell(PEOPLE[0])
        wait_until("the public sees the site", lambda: get("http://127.0.0.1:7480/v1/sites/11000001"))
        passed("compose.yaml brings up a cluster that sells")
        check_limits()
        check_monitoring()
        check_lost_node(cluster)

        compose("down")
        assert run("podman", "ps", "--all", "--quiet") == ""
        compose("up", "-d")
        cluster.wait_until_healthy()
        cluster.sell(PEOPLE[1], code=DENIED)
        cluster.sell(PEOPLE[2])
        passed("new containers continue with the data in the volumes")


if __name__ == "__main__":
    main()
