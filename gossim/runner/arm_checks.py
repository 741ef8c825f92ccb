"""Check that each arm of a scenario can run, and choose the device, before any task starts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from ..algorithms._base import is_expected_to_read
from ..base.errors import GpuFailed, InputError, NeedsTorch, error_line
from ..base.process.failed_gpu import reporting_failed_gpu
from ..base.process.memory import is_out_of_memory
from ..numeric.in_numpy.plane import NumpyFactory
from ..numeric.planes import NUMPY, TimingOnlyFactory, TrainingFactory, training_factory
from ..scenario.arm import Arm
from ..scenario.derived import message_bytes, parameter_bytes
from ..scenario.estimates.device_choice import device_of_run
from ..scenario.estimates.limits import ScenarioRejected, require_feasible
from ..scenario.scenario import Scenario
from ..timing.state.recipe import Recipe
from .identity import Identity
from .task import OutOfMemory


def reject_reads(arm: Arm, run: str, remedy: str) -> None:
    """Raise InputError if the arm's algorithm calls `w.read`, which the mode that `run` names does not support."""
    if is_expected_to_read(arm.algorithm, arm):
        raise InputError(
            f"'{arm.algorithm.name}' reads values to decide what happens, which {run} cannot supply; {remedy}"
        )


def check_arms(
    scenario: Scenario, identity: Identity, limits: bool, stored: bool, remote: bool, begun_on: str | None = None
) -> tuple[str, str]:
    """Choose the device, and build and check each arm's problem. Returns the type and name of the device.

    Args:
        scenario: The scenario to run.
        identity: The identity of the run.
        limits: Whether to reject models that turn out too large for this machine.
        stored: Whether long tables are written to disk.
        remote: Whether tasks run on a cluster. This machine then needs no GPU, even if they do.
        begun_on: The device type on which the run began, if it is resumed.

    Raises:
        InputError: If an arm cannot run.
    """
    training = {name: arm for name, arm in scenario.arms.items() if identity.with_gradients and arm.problem}
    # This machine may lack the GPU that the cluster has, so such arms are checked on any device.
    on_gpus = {name: arm for name, arm in training.items() if remote and arm.device == "cuda"}
    for name, arm in on_gpus.items():
        training[name] = arm.model_copy(update={"device": "auto", "dtype": f"float{arm.precision_bits}"})
    dims: dict[str, int] = {}

    def new_factory() -> TimingOnlyFactory | TrainingFactory | NumpyFactory:
        if not training:
            return TimingOnlyFactory()
        if identity.executor == NUMPY:
            return training_factory(training, NUMPY)
        import torch  # noqa: F401 (the choice can then try the GPU)

        return training_factory(training, identity.executor, auto=device_of_run(training, dims, begun_on))

    planes = new_factory()
    for name, arm in training.items():
        with _errors_as_rejection(name), reporting_failed_gpu(planes.device, f"arm '{name}'"):
            dims[name] = parameter_bytes(scenario.arms[name]) * 8 // arm.number_bits
            if limits and isinstance(planes, TrainingFactory) and arm.problem and arm.problem.parameters() is None:
                planes.measure_footprint(arm, scenario.seeds[0])
                require_feasible(scenario, True, stored, dims)  # before the checks compute whole minibatches

    if planes.device == "cuda":  # the sizes of custom models and of the GPU's memory are known only now
        if device_of_run(training, dims, begun_on) != "cuda":
            planes = new_factory()
        if limits:
            require_feasible(scenario, True, stored, dims)

    for name, arm in scenario.arms.items():
        with _errors_as_rejection(name), reporting_failed_gpu(planes.device, f"arm '{name}'"):
            if name in training:
                planes.check(training[name], scenario.seeds)
            else:
                reject_reads(arm, "a timing-only run", "give it a `problem`, and run it with gradients")
            if arm.compute.time_s == "measured" and not (arm.times_of or (identity.real and name in training)):
                raise InputError("compute.time_s = measured: needs --real with gradients, or --times-of")

            arm.work_s(0)
            for part in arm.parts:
                recipe = Recipe(part, part.algorithm, scenario.seeds[0])
                if name in training:
                    recipe.check()
                recipe.algorithm.check_size(part, message_bytes(part))

    if on_gpus:
        return "cuda", "a GPU of the cluster"
    return planes.device, planes.device_name


def require_any_to_start(points: Sequence[Scenario], limits: bool, remote: bool) -> None:
    """Raise the InputError of the first point of a sweep if no point can start, as after a typo in its model."""
    errors = []
    for scenario in map(Scenario.trusted, points):
        try:
            check_arms(scenario, Identity.of(scenario), limits, True, remote)
        except InputError as error:
            errors.append(error)
        else:
            return
    if errors:
        raise errors[0]


@contextmanager
def _errors_as_rejection(arm: str) -> Iterator[None]:
    """Raise the errors of a `with` block that sets up an arm as ScenarioRejected, with the name of the arm."""
    try:
        yield
    except (ScenarioRejected, NeedsTorch, GpuFailed):
        raise
    except InputError as error:
        raise ScenarioRejected(f"arm '{arm}': {error}") from None
    except (MemoryError, RuntimeError) as error:
        cause = OutOfMemory.caused_by(error) if is_out_of_memory(error) else error_line(error)
        raise ScenarioRejected(f"arm '{arm}': problem: cannot be set up: {cause}") from None
