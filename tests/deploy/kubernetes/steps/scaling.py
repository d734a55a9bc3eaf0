"""Adds a fourth node on a new worker, and removes it again."""

import desk
import kubernetes
from kubectl import kubectl, wait_for_pod
from sales import Sales
from support import passed, wait_until

IN_INVENTORY = '\n[[machine]]\naddress = "quorate-node-4"\nzone = "zone-a"\nroles = ["node"]\nnode_id = 4\n'
IN_VALUES = "\n    - { name: quorate-node-4, zone: zone-a }"


def add_and_remove_a_node(sales: Sales) -> None:
    kubernetes.add_workers("zone-a")
    with sales.without_failure():
        desk.append("inventory.toml", IN_INVENTORY)
        desk.edit("values.yaml", "  machines:", f"  machines:{IN_VALUES}")
        desk.follow("add-node")
        wait_for_pod("quorate-node-4-0")
        wait_until("node 4 has a replica", lambda: 4 in nodes_with_replicas())
        desk.wait_until_healthy()
        passed("node 4 has joined, and has got replicas")

        desk.edit("inventory.toml", IN_INVENTORY, "")
        desk.edit("values.yaml", IN_VALUES, "")
        desk.follow("remove-node")
        desk.wait_until_healthy()
        assert nodes_with_replicas() == {1, 2, 3}
        left = kubectl("get", "all,secrets,persistentvolumeclaims", "--output=name")
        assert "quorate-node-4" not in left, left
        passed("node 4 is removed, with its Secret and its claim")
    sales.verify()


def nodes_with_replicas() -> set[int]:
    return {int(replica["node_id"]) for shard in desk.admin("status")["shards"] for replica in shard["replicas"]}
