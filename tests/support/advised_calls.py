"""Run the calls that an advice names, as one of two ranks: `python advised_calls.py FOLDER RANK`."""

import os
import re
import sys
from pathlib import Path
from unittest.mock import patch

import torch
import torch.distributed as dist
from torch.distributed.algorithms.ddp_comm_hooks import default_hooks, powerSGD_hook
from torch.distributed.algorithms.model_averaging.averagers import PeriodicModelAverager
from torch.distributed.optim import PostLocalSGDOptimizer
from torch.nn.utils import parameters_to_vector

NAMES = {
    "torch": torch,
    "default_hooks": default_hooks,
    "powerSGD_hook": powerSGD_hook,
    "PeriodicModelAverager": PeriodicModelAverager,
}


def follow(line):
    """Return the parameters at the start and after each step, and the bytes that a hook or averager reduces in each."""
    torch.manual_seed(dist.get_rank())
    model = torch.nn.Linear(64, 64, bias=False)
    if "without DDP" not in line:
        model = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
    for code in re.findall(r"`(.*?)`", line):
        if code.startswith("PeriodicModelAverager"):
            optimizer = PostLocalSGDOptimizer(optimizer, eval(code, NAMES))
        elif not code.isidentifier():
            exec(code, NAMES | {"model": model})
    points = [parameters_to_vector(model.parameters()).detach()]
    sent_bytes = []
    for _ in range(4):
        with patch.object(dist, "all_reduce", wraps=dist.all_reduce) as all_reduce:
            optimizer.zero_grad()
            model(torch.randn(8, 64)).square().mean().backward()
            optimizer.step()
        points.append(parameters_to_vector(model.parameters()).detach())
        sent_bytes.append(sum(call.args[0].nbytes for call in all_reduce.call_args_list))
    return torch.stack(points), sent_bytes


if __name__ == "__main__":
    folder = Path(sys.argv[1])
    rank = int(sys.argv[2])
    os.environ["GLOO_SOCKET_IFNAME"] = "lo"
    dist.init_process_group("gloo", (folder / "store").as_uri(), rank=rank, world_size=2)
    lines = (folder / "advice.txt").read_text(encoding="utf-8").splitlines()
    torch.save([follow(line) for line in lines], folder / f"{rank}.pt")
    os._exit(0)  # gloo's threads abort the process if they release a hook's callback during interpreter shutdown
