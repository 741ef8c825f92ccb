"""Run tasks on a Ray cluster."""

from __future__ import annotations

import os
import signal
import site
import socket
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

import ray
from ray._private import ray_constants, services

from ...base.errors import InputError, ProcessLost, error_line
from ...base.process.call_cache import log_warnings
from ...base.process.signals import STOP_SIGNALS
from ...scenario.estimates.machine import cores
from .base import Backend

RETRIES = 3
"""How many times a task is retried if its process or machine is lost, or if Ray kills it for lack of memory."""

TASKS_PER_CORE = 16
"""The number of tasks submitted per core. Queued tasks make an autoscaling cluster grow."""

CONNECT_TIMEOUT_S = 10.0
"""How long to wait for an answer from an address, in seconds."""

STORE_BYTES = 100_000_000
"""The size of the object store of a cluster that gossim starts. Task results are small."""

LOOPBACK = "127.0.0.1"
HOME = "USERPROFILE" if os.name == "nt" else "HOME"
QUIET: dict[str, Any] = {"log_to_driver": False, "logging_level": "error"}


class RayCluster(Backend):
    """Joins the cluster at an address. `auto` joins the one on this machine, or starts one until `shutdown`.

    Raises:
        InputError: If there is no such cluster, if it has no cores, or if it has no GPU although `on_gpu` is set.
    """

    def __init__(self, address: str, on_gpu: bool):
        handlers = {number: signal.getsignal(number) for number in STOP_SIGNALS}
        try:
            with ExitStack() as cleanup:
                _connect(address, cleanup)
                cleanup.callback(ray.shutdown)
                self._cleanup = cleanup.pop_all()
        finally:
            for number, handler in handlers.items():  # Ray replaces the SIGTERM handler
                signal.signal(number, handler)
        resources = ray.cluster_resources()
        self.slots = TASKS_PER_CORE * int(resources.get("CPU", 0))
        self.on_gpu = on_gpu
        self.running: dict[Any, tuple[Future[Any], Callable[[], Any], int]] = {}
        if not self.slots or (on_gpu and not resources.get("GPU")):
            self.shutdown()
            no_gpu = "device = cuda: the cluster has no GPU; use --device cpu"
            raise InputError(no_gpu if self.slots else "cluster: has no CPU cores available for tasks")

    def submit(self, work: Callable[..., Any], /, *arguments: Any, **keywords: Any) -> Future[Any]:
        # With max_retries > 0, Ray endlessly retries a task that it has killed for lack of memory.
        remote = ray.remote(work).options(num_cpus=1, num_gpus=int(self.on_gpu), max_retries=0)
        call = partial(remote.remote, *arguments, **keywords)
        future = Future[Any]()
        self.running[call()] = future, call, 0
        return future

    def poll(self) -> None:
        for reference in ray.wait(list(self.running), num_returns=len(self.running), timeout=0)[0]:
            future, call, losses = self.running.pop(reference)
            try:
                future.set_result(ray.get(reference))
            except ray.exceptions.RayError as error:
                if isinstance(error, ray.exceptions.RayTaskError) or losses == RETRIES:
                    why = f"the cluster lost a task {RETRIES + 1} times, or was lost itself: {error_line(error)}"
                    raise ProcessLost(why) from None
                self.running[call()] = future, call, losses + 1

    def cancel(self) -> None:
        for reference in self.running:
            ray.cancel(reference, force=True)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._cleanup.close()


def _connect(cluster: str, cleanup: ExitStack) -> None:
    """Join or start a cluster. `cleanup` collects the actions to run after Ray has shut down."""
    try:
        if cluster != "auto":
            _require_listener(cluster)
            ray.init(address=cluster, **QUIET)
        elif address := _running_cluster():
            if address.startswith(f"{LOOPBACK}:"):
                cleanup.enter_context(_loopback_only())
            with _environment(RAY_ADDRESS=""):
                ray.init(address="auto", **QUIET)  # only `auto` makes Ray authenticate by default
        else:
            _start_cluster(cleanup)
    except (OSError, OverflowError, RuntimeError, ValueError, SystemExit) as error:  # Ray exits when it gives up
        raise InputError(f"cluster = {cluster}: cannot be joined: {error_line(error)}") from None


def _require_listener(address: str) -> None:
    """Raise OSError if nothing listens at HOST:PORT. Ray itself would retry for minutes."""
    host, _, port = address.rpartition(":")
    socket.create_connection((host.strip("[]"), int(port)), CONNECT_TIMEOUT_S).close()


def _running_cluster() -> str | None:
    """Return the address of the cluster that this machine belongs to, if there is one."""
    if ignored := os.environ.get("RAY_ADDRESS"):
        log_warnings([f"cluster = auto: ignores RAY_ADDRESS={ignored}; use --cluster HOST:PORT to join that cluster"])
    with _environment(RAY_ADDRESS=""), suppress(OSError):
        address: str = services.get_ray_address_from_environment("auto", None)
        _require_listener(address)
        return address
    return None


def _start_cluster(cleanup: ExitStack) -> None:
    """Start a cluster that listens on the loopback interface only, and contacts no other host.

    Even with usage statistics off, Ray queries the metadata services of clouds unless ~/ray_bootstrap_config.yaml
    exists. Its services therefore get a temporary home directory with that file, while tasks keep the user's.
    """
    cleanup.enter_context(_loopback_only())
    home = Path.home()
    temporary = Path(cleanup.enter_context(TemporaryDirectory()))
    (temporary / "ray_bootstrap_config.yaml").write_text("{}")
    (home / ".ray").mkdir(exist_ok=True)  # services and tasks must share Ray's authentication settings
    (temporary / ".ray").symlink_to(home / ".ray", target_is_directory=True)
    with _environment(
        **{HOME: str(temporary)}, PYTHONUSERBASE=site.getuserbase(), RAY_USAGE_STATS_ENABLED="0", RAY_ADDRESS=""
    ):
        ray.init(
            address="local",
            num_cpus=cores(),
            resources={"TPU": 0},  # Ray would ask Google's metadata service about any TPU that it detects
            object_store_memory=STORE_BYTES,
            include_dashboard=False,
            runtime_env={"env_vars": {HOME: str(home)}},
            _node_ip_address=LOOPBACK,
            **QUIET,
        )


@contextmanager
def _loopback_only() -> Iterator[None]:
    """Keep Ray from replacing the loopback address by the machine's external one.

    Ray reads the variable when it is imported, which has already happened in this process.
    """
    with _environment(RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0"), patch.object(ray_constants, "ENABLE_RAY_CLUSTER", False):
        yield


@contextmanager
def _environment(**variables: str) -> Iterator[None]:
    """Set environment variables temporarily. Unlike with `patch.dict`, others that Ray sets meanwhile are kept."""
    before = {name: os.environ[name] for name in variables if name in os.environ}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            os.environ.pop(name, None)
        os.environ.update(before)
