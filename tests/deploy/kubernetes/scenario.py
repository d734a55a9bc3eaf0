"""The life of one cluster, step by step. main.py runs this file in namespaces of its own."""

import os
import sys
import time

import kubernetes
import store
from kubernetes import STATE
from sales import Sales
from steps import failures, installation, keys, recovery, scaling, upgrade
from support import attempt

STEPS = [
    installation.install_the_last_release,
    upgrade.upgrade_under_load,
    failures.evict_a_node,
    failures.lose_a_volume,
    failures.lose_a_worker,
    scaling.add_and_remove_a_node,
    keys.revoke_and_go_back,
    keys.rotate_token_keys,
    keys.renew_certificates,
    recovery.lose_the_majority,
    recovery.recover_from_nothing,
]


def main() -> None:
    began = time.monotonic()
    os.chdir(STATE / "deploy/helm")
    try:
        kubernetes.start(*installation.ZONES)
        store.start()
        sales = Sales()
        for step in STEPS:
            print(f"== {step.__name__.replace('_', ' ')} (at {time.monotonic() - began:.0f} s)", flush=True)
            step(sales)
    except Exception:
        show_state()
        raise
    print(f"all steps passed in {time.monotonic() - began:.0f} s")


def show_state() -> None:
    """Prints what may explain a failure, because no file outlives the suite."""
    for command in [
        'tail --lines 8 "$STATE"/log/*.log | cut --characters -300',
        "kubectl logs --selector app.kubernetes.io/name=quorate --prefix --tail 15 --ignore-errors",
        "kubectl events --types Warning | tail --lines 20",
        "kubectl get nodes,pods,persistentvolumeclaims --output wide",
        "quorate admin status",
    ]:
        print(f"--- {command}\n{attempt('timeout', 60, 'bash', '-c', command).stdout}", file=sys.stderr)


if __name__ == "__main__":
    main()
