"""Decentralized methods compute the same iterates as tvopt, an independent library (`pip install tvopt`)."""

from types import SimpleNamespace

import networkx as nx
import pytest

from support.published import ETA, K, M, Run

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore:invalid escape sequence")]  # in tvopt's docstrings

GRAPHS = {"ring": nx.cycle_graph(M), "star": nx.star_graph(M - 1)}


@pytest.mark.parametrize("topology", GRAPHS)
@pytest.mark.parametrize(
    ("algorithm", "mixing", "solver", "options"),
    [
        ({"name": "dpsgd"}, "metropolis_hastings", "dpgm", {}),
        (
            {"name": "dpsgd", "order": "adapt_then_combine"},
            "metropolis_hastings",
            "prox_aac",
            {"consensus_steps": [False, True, False]},
        ),
        ({"name": "extra"}, "metropolis_hastings", "pg_extra", {}),
        ({"name": "exact_diffusion"}, "metropolis_hastings", "prox_ed", {}),
        ({"name": "d2"}, "lazy", "prox_ed", {}),
    ],
)
def test_iterates_match_tvopt(algorithm, mixing, solver, options, topology):
    solvers = pytest.importorskip("tvopt.distributed_solvers", reason="needs tvopt: pip install tvopt")
    from tvopt.networks import Network

    run = Run(algorithm, topology={"name": topology, "mixing": mixing})
    steps = iter(range(K))
    # tvopt stores one worker per column. `run.gradients` asserts that gossim was at the same point in that step.
    cost = SimpleNamespace(dom=run.start.T, gradient=lambda x: run.checked_gradients(next(steps), x.T).T)
    problem = {"f": cost, "network": Network(nx.to_numpy_array(GRAPHS[topology]))}
    getattr(solvers, solver)(problem, ETA, x_0=run.start.T, num_iter=K, **options)
    assert not list(steps)
