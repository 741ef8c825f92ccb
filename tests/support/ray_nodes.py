"""A Ray cluster on this machine: a head without cores, and two nodes of one core each, as processes.

python tests/support/ray_nodes.py prints the address of the cluster. For each node id on its input, it kills this node
and starts another one. The cluster ends with the input.
"""

from __future__ import annotations

import os
import sys
import tempfile
from pathlib import Path

os.environ["RAY_USAGE_STATS_ENABLED"] = "0"
os.environ["RAY_USAGE_STATS_REPORT_URL"] = ""  # or this kind of cluster reports that its statistics are off


def main() -> None:
    from ray.cluster_utils import Cluster

    own = {"include_dashboard": False, "object_store_memory": 80_000_000}
    cluster = Cluster(initialize_head=True, head_node_args={"num_cpus": 0, **own})
    nodes = [cluster.add_node(num_cpus=1, **own) for _ in range(2)]
    try:
        print(cluster.address, flush=True)
        for line in sys.stdin:
            lost = next(node for node in nodes if node.node_id == line.strip())
            cluster.remove_node(lost, allow_graceful=False)
            nodes.remove(lost)
            nodes.append(cluster.add_node(num_cpus=1, **own))
            print("lost", flush=True)
    finally:
        cluster.shutdown()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as os.environ["HOME"]:
        # Without this file, Ray asks the metadata addresses of clouds where it runs, even with its statistics off.
        Path.home().joinpath("ray_bootstrap_config.yaml").write_text("{}")
        main()
