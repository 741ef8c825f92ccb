"""Average the values of some workers in one call."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import numpy as np

from ..algorithms import ALGORITHMS, Algorithm
from ..algorithms._preview import preview
from ..analysis.answer import log_diagnosis
from ..base.errors import InputError, NeedsTorch, RunError, ScenarioError
from ..base.process.call_cache import log_warnings
from ..base.validation.violations import truncated_yaml
from ..numeric.planes import NUMPY
from ..readers.matrices.entries import SparseMatrix
from ..readers.matrices.frames import is_frame, is_series, lists_links
from ..results import Results
from ..scenario.scenario import Scenario
from ..scenario.user_objects import with_names
from ..timing.core.summary import Observed
from ..timing.inspection.code import methods_used
from ..timing.nodes.traits import Trait
from ..timing.nodes.worker import methods_with
from .run import run

SOURCE = "gossim.average"

EVERY_ROUND = ("push_probability", "pull_probability", "period")
"""The required hyperparameters whose value 1 makes an algorithm communicate in every round."""

TIMEOUT_S = 1.0
"""The timeout of an algorithm that cannot run without one: one round."""

OWN_ARGUMENT = {"workers": "x0", "problem": "x0", "topology": "graph", "until": "rounds", "arms": "algorithm"}
"""The sections of a scenario that an argument of `average` sets."""


def average(
    x0: Any,
    graph: Any = "ring",
    rounds: int = 30,
    algorithm: str | Mapping[str, Any] | type[Algorithm] | Algorithm = "dpsgd",
    **sections: Any,
) -> Results:
    """Simulate how workers average a list of numbers by gossip. This function does not import PyTorch.

    A round is one simulated second, in which every worker takes one step. Messages arrive without delay, and the values
    are recorded after each round. With `dpsgd`, round t therefore ends with Wᵗx⁰. In an asynchronous algorithm such as
    `gosgd_push`, nobody waits. A message that arrives after its receiver's step is merged in the next round. A custom
    algorithm may take no steps at all, and only call `w.gossip` or `w.all_mean`. Each message then takes one round.

    If messages can be lost or workers can fail, some algorithms need a timeout. This function then sets a timeout of
    one round, and warns. A worker that waits for a missing message loses that round, so it averages fewer than `rounds`
    times. Missing messages can also change the mean. For another timeout, set `timeout_s` in `algorithm`.

    `gossim.run(results.scenario)` gives the same numbers, up to rounding. The function falls back to PyTorch if the
    algorithm needs it, for example for `v.map(torch.tanh)`.

    Args:
        x0: The value of each worker: a list or an array of shape `(workers,)` or `(workers, dim)`.
        graph: The name of a topology, a `topology` section, a networkx graph, or a square matrix. A matrix of zeros and
            ones is an adjacency matrix, in which row i lists the workers to which i sends. Any other matrix is used as
            the mixing matrix W in x ← Wx. Undirected graphs get Metropolis–Hastings weights. A list of mixing matrices
            is used in turn, one in each round.
        rounds: The number of rounds.
        algorithm: A name, an `algorithm` section, or a subclass or an instance of `Algorithm`. Some algorithms require
            a `push_probability`, `pull_probability` or `period`. If you give only a name, that key is set to 1, so the
            algorithm communicates in every round.
        **sections: Further keys of the scenario, such as `seed=1` or `network={"loss": 0.2}`. With other compute times
            or latencies, `rounds` is the duration in seconds.

    Returns:
        The results of a run with one arm. `values()` has the shape `(rounds + 1, workers, dim)`.

    Raises:
        InputError: If an argument is invalid, or the algorithm cannot average on this graph.
        RunError: If the values diverge, or the algorithm fails.

    Example:
        >>> import gossim
        >>> gossim.average([0, 3, 6, 9], graph="ring", rounds=1).values()[-1, :, 0].round(6).tolist()
        [4.0, 3.0, 6.0, 5.0]
    """
    if isinstance(rounds, bool) or not isinstance(rounds, int | np.integer) or rounds < 1:
        raise InputError(f"rounds = {truncated_yaml(rounds)}: must be an integer >= 1")
    for key in sections:
        if key in OWN_ARGUMENT:
            raise InputError(f"{key}: is set by the argument `{OWN_ARGUMENT[key]}`; for more control, use gossim.run")

    values = _values(x0)
    section = _algorithm_section(algorithm)
    data: dict[str, Any] = {
        "workers": len(values),
        "problem": {"model": {"name": "average", "values": values}},
        "topology": _topology_section(graph, len(values)),
        "until": {"time_s": int(rounds)},
        "compute": {"time_s": 1},
        "network": {"latency_s": 0, "bandwidth_bytes_per_s": None},
        "probe": {"every_s": 1, "values": True},
        "dtype": "float64",
        "device": "cpu",
        "arms": {_arm_name(section): {"algorithm": section}},
    }
    for key, value in sections.items():
        if isinstance(data.get(key), dict) and isinstance(value, Mapping):
            data[key] = {**data[key], **value}
        else:
            data[key] = value
    scenario = _parse(with_names(data))
    log_warnings(scenario.warnings)

    states_latency = "latency_s" in (sections.get("network") or {})
    results = _run(scenario) if states_latency else _run_in_rounds(scenario)

    (arm,) = scenario.arms.values()
    has_delays = arm.network is not None and arm.network.has_delays
    results.manifest["counts_rounds"] = not (has_delays or "compute" in sections)
    log_diagnosis(results)
    return results


def _run(scenario: Scenario) -> Results:
    try:
        return run(scenario, executor=NUMPY, quiet=True)
    except NeedsTorch:
        pass  # outside the handler, so that an error of the second run is not chained to this one
    return run(scenario, executor="batched", quiet=True)


def _parse(data: dict[str, Any]) -> Scenario:
    """Return the scenario, with TIMEOUT_S if it is valid only with a timeout. Raises ScenarioError."""
    try:
        return Scenario.parse(data, SOURCE)
    except ScenarioError:
        arms = {name: {"algorithm": _add_timeout(arm["algorithm"])} for name, arm in data["arms"].items()}
        with suppress(ScenarioError):  # the first error describes the call as it was written
            scenario = Scenario.parse(data | {"arms": arms}, SOURCE)
            log_warnings([f"algorithm: needs a timeout_s, and gets {TIMEOUT_S:g} s, which is one round"])
            return scenario
        raise


def _add_timeout(section: Any) -> Any:
    """Return an algorithm or its section with TIMEOUT_S, unless it has a timeout."""
    if isinstance(section, Mapping):
        return {"timeout_s": TIMEOUT_S, **section}
    if isinstance(section, Algorithm) and getattr(section, "timeout_s", 0) is None:
        return section.model_copy(update={"timeout_s": TIMEOUT_S})
    return section


def _values(x0: Any) -> Any:
    """Return the workers' values in a form that a scenario accepts. Raises InputError if they have no such shape."""
    values = x0
    if not (is_frame(x0) or is_series(x0)):
        values = _as_lists(x0)
        if not isinstance(values, list) or not values:
            raise InputError(
                f"x0 = {truncated_yaml(x0)}: must be a list or an array with a number or a vector for each worker"
            )
    return values


def _as_lists(value: Any) -> Any:
    if hasattr(value, "tolist"):
        return value.tolist()
    if isinstance(value, list | tuple | range):
        return [_as_lists(item) for item in value]
    return value


def _algorithm_section(algorithm: Any) -> Any:
    if isinstance(algorithm, type) and issubclass(algorithm, Algorithm):
        name = algorithm.model_fields["name"].default
        is_built_in = name in ALGORITHMS and ALGORITHMS[name] is algorithm
        algorithm = name if is_built_in else {"name": algorithm}
    if not isinstance(algorithm, str):
        return algorithm
    fields = ALGORITHMS[algorithm].model_fields if algorithm in ALGORITHMS else {}
    return {"name": algorithm} | {key: 1 for key in EVERY_ROUND if key in fields and fields[key].is_required()}


def _arm_name(section: Any) -> str:
    name = section.get("name") if isinstance(section, Mapping) else getattr(section, "name", None)
    return str(getattr(name, "__name__", name)).rpartition(":")[2] if name else "algorithm"


def _run_in_rounds(scenario: Scenario) -> Results:
    """Run a scenario so that a round takes a second: that of a step or, without any step, that of a message.

    Only a run shows whether the algorithm takes steps. Its code suggests which case to try first.
    """
    (arm,) = scenario.arms.values()
    methods = preview(arm.algorithm, arm).methods or methods_used(type(arm.algorithm))
    if methods & methods_with(Trait.AVERAGES) and not methods & methods_with(Trait.LOCAL_WORK):
        results = _run(scenario.override({"network.latency_s": 1}))
        if _only_averaged(results):
            return results
        return _run(scenario)

    try:
        results = _run(scenario)
        if not _only_averaged(results):
            return results
    except RunError as error:  # no time has passed
        if error.results is None or not _only_averaged(error.results):
            raise
    return _run(scenario.override({"network.latency_s": 1}))


def _only_averaged(results: Results) -> bool:
    records = (Observed.of_entry(entry) for entry in results.manifest["runs"])
    return all(observed and observed.averaged and not observed.worked for observed in records)


def _topology_section(graph: Any, workers: int) -> Any:
    """Return the topology of a scenario, which reads all forms except an adjacency matrix. Raises InputError."""
    if hasattr(graph, "number_of_nodes") and len(graph) != workers:
        raise InputError(f"graph: has {len(graph):,} nodes, but x0 has values for {workers:,} workers")
    if isinstance(graph, list | tuple) and not all(map(_is_row, graph)):
        return _sequence_section(graph, workers)

    matrix = _numeric_matrix(graph)
    if matrix is None:
        return graph
    is_stochastic = np.allclose(matrix.row_sums(), 1) or np.allclose(matrix.transposed().row_sums(), 1)
    if not np.all(matrix.values == 1):
        if not is_stochastic and not matrix.diagonal().any():
            raise InputError(
                "graph: is neither a mixing matrix, whose rows sum to 1, nor an adjacency matrix of zeros and ones; "
                "to use only its links, pass `graph != 0`"
            )
        return graph

    if is_stochastic and workers > 1:
        other = "for x ← Wx with these weights, pass {'name': 'mixing_matrix', 'matrix': graph}"
        log_warnings([f"graph: is read as an adjacency matrix, but could also be a mixing matrix; {other}"])
    if matrix.minus_transposed().values.any():
        rule = "a 1 in row i and column j means that i sends to j, as in networkx; otherwise, transpose it"
        log_warnings([f"graph: is not symmetric, and is read as a directed graph in which {rule}"])

    links = graph.T if is_frame(graph) or hasattr(graph, "tocoo") else matrix.transposed().toarray()
    return {"name": "mixing_matrix", "matrix": links, "weighted": False}


def _is_row(value: Any) -> bool:
    cells = _as_lists(value)
    return isinstance(cells, list) and not any(isinstance(cell, list) for cell in cells)


def _sequence_section(matrices: Sequence[Any], workers: int) -> dict[str, Any]:
    """Return the topology that uses these mixing matrices in turn. Raises InputError if one has another form."""
    for index, item in enumerate(matrices):
        matrix = _numeric_matrix(item)
        if matrix is None or matrix.size != workers:
            raise InputError(
                f"graph[{index}]: must be a mixing matrix of {workers} × {workers} numbers, because x0 has values for "
                f"{workers} workers; a list is either the rows of one matrix, or a sequence of matrices"
            )
    return {"name": "mixing_matrix", "matrix": list(matrices)}


def _numeric_matrix(graph: Any) -> SparseMatrix | None:
    """Return the entries of a square matrix of numbers, without its zeros, or None for anything else."""
    if isinstance(graph, str | Mapping) or hasattr(graph, "number_of_nodes"):
        return None
    if is_frame(graph) and lists_links(graph):
        return None

    try:
        array: Any = graph if hasattr(graph, "tocoo") else np.asarray(graph)
    except (TypeError, ValueError, RuntimeError):  # the scenario describes what is wrong with it
        return None
    is_square = array.ndim == 2 and array.shape[0] == array.shape[1] and array.dtype.kind in "biuf"
    return SparseMatrix.of(array).without_zeros() if is_square else None
