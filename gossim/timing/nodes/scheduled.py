"""The steps of a worker in the learning-rate schedule: which one is next, and which ones it skips."""

from __future__ import annotations

from statistics import median_low
from typing import NamedTuple, cast

from ...optimizers.schedules import Constant
from ..state.protocols import Place
from ..state.schedule_clock import Pace
from .planned_steps import PlannedSteps
from .recovery import Recovering

REPEATED_SCHEDULE = (
    "from the first `w.step` on, the schedule follows the optimizer, which has not counted the earlier updates of "
    "`w.x`, so their rates repeat; to continue the schedule, call `w.skip_schedule_to(w.steps - 1)` before that step"
)


class _Average(NamedTuple):
    """An average outside shared rounds, which ended at `tick`.

    Its members have the position of its `leader`, until they count a step at a later time.
    """

    tick: int
    leader: Place
    own_steps: int  # of the worker's optimizer


class Scheduled(Recovering):
    """The part of a worker that numbers its steps, and asks the `ScheduleClock` for their positions.

    In shared rounds, a worker that was late or down skips to the others' step.
    """

    step_plan: PlannedSteps | None = None
    gradients: int
    taken: int  # steps counted so far; `steps` also includes finished planned steps
    skipped_steps = 0  # the steps of shared rounds that went on without this worker
    undone_steps = 0  # the counted steps that restarts have undone, or by which it led the run at a switch of phases
    earlier_steps = 0  # the steps of earlier phases, which the algorithm does not see

    _is_stepped = False  # whether `step` has been called other than for local steps
    _unscheduled_steps = 0  # the counted steps that the optimizer had not taken when the last gradient began
    _has_read_rate = False
    _pace_in_run: Pace = (1, 1)
    _left_behind_at: Place | None = None  # the last round that closed without it, until it is in time again
    _last_average: _Average | None = None

    @property
    def steps(self) -> int:
        """The number of steps that this worker has taken."""
        if self.step_plan is not None:
            self.step_plan.settle()
        return self.taken - self.earlier_steps

    @property
    def counted_place(self) -> int:
        """The steps of the shared rounds that it has taken or skipped."""
        return self.taken - self.undone_steps + self.skipped_steps

    @property
    def _next_step(self) -> int:
        """The schedule follows the counted steps until the first `step`, and the optimizer from then on."""
        return self.optimizer.steps + self._unscheduled_steps if self.optimizer else 0

    def _schedule_position(self) -> float:
        self._has_read_rate = True
        return self._next_position(is_read=True)

    def _next_position(self, is_read: bool = False) -> int:
        """Return the position of the optimizer's next step, which the worker takes unless it only reads the rate."""
        if self.optimizer is None:
            return 0
        step = self._next_step if is_read else self.optimizer.steps
        pace = self._pace_in_run

        average = self._last_average
        if average and self.context.schedule.follows_run:
            leader = average.leader
            first_step = leader.step if is_read else leader.optimizer_steps
            step = first_step + self.optimizer.steps - average.own_steps
            pace = leader.pace
        return self.context.schedule.position(step, pace, fixes=not is_read)

    def _outer_pace(self) -> Pace:
        return self._last_average.leader.pace if self._last_average else self._pace_in_run

    def _schedule_counted_step(self) -> None:
        """Tell the clock that the worker takes the step that counts next."""
        context = self.context
        schedule = context.schedule
        if not (schedule.is_used and self.optimizer):
            return

        if self._last_average and self._last_average.tick < context.clock.now:
            self._last_average = None

        place = self.counted_place
        if context.shares_rounds:
            schedule.reach(place)
        else:
            self._pace_in_run = schedule.mean_steps(context.steps.taken) + 1, self.taken - self.undone_steps + 1

        # An algorithm that only reads the rate takes its step now.
        position = schedule.position(place, self._pace_in_run, fixes=not self._is_stepped)
        schedule.has_shifted_rates |= position != place and not context.shares_rounds
        if schedule.recorded is not None:
            schedule.recorded[self.index, self.gradients - 1] = position

    def _schedule_gradient(self) -> None:
        """Record that a gradient begins, which the algorithm may apply without the optimizer."""
        if not self._is_stepped and self.optimizer:
            self._unscheduled_steps = self.counted_place - self.optimizer.steps

    def _follow_optimizer(self) -> None:
        """Let the schedule follow the optimizer from now on, and warn if that repeats rates that were read before."""
        settings = self.context.settings.optimizer
        is_scheduled = settings is not None and not isinstance(settings.schedule, Constant)
        if is_scheduled and self._has_read_rate and self.has_set_x and self._unscheduled_steps > 0:
            self.context.mistakes[REPEATED_SCHEDULE] = None
        self._is_stepped = True
        self._unscheduled_steps = 0

    def skip_schedule_to(self, steps: int) -> None:
        """Move the learning-rate schedule to the position `steps`, and continue from there."""
        self._unscheduled_steps = 0
        if self.optimizer:
            self.optimizer.skip_to(steps)

    def _skip_to(self, counted_place: int, step: int) -> None:
        """Continue at this place in the shared rounds, with this step of the optimizer."""
        Scheduled.skip_schedule_to(self, step)
        self.skipped_steps += counted_place - self.counted_place

    def begin_phase_at(self, position: int) -> None:
        """Continue as if it had taken `position` steps, like all other workers."""
        Scheduled.skip_schedule_to(self, position)
        self.undone_steps = self.taken - position

    def lost_steps(self, place: int) -> int:
        """Return how many steps of the shared rounds before `place` it has not taken, and no longer owes."""
        if self.takes_part and not self.finished:
            left_behind_at = self._left_behind_at.counted if self._left_behind_at else 0
            place = min(place, max(self.counted_place, left_behind_at))
        return max(0, place - (self.taken - self.undone_steps))

    def _rejoin_schedule(self) -> None:
        context = self.context
        if not (context.schedule.is_used and self.optimizer and context.shares_rounds):
            return

        # A client learns its exact step from its next invitation.
        workers = cast("list[Scheduled]", [] if self.peers.servers else self.peers.workers)
        in_step = [other for other in workers if other.takes_part and not other._awaits_first_round]
        places = [(other.steps + other.skipped_steps, other._next_step) for other in in_step if other is not self]
        if places:
            self._skip_to(*median_low(places))
        elif (behind := context.schedule.furthest + 1 - self.counted_place) > 0:
            self._skip_to(self.counted_place + behind, self._next_step + behind)

    def begin_alone(self) -> None:
        super().begin_alone()
        if self.context.brings_back and not self.takes_part:  # no other worker can give it their step
            self._rejoin_schedule()

    def crash(self, permanently: bool) -> None:
        self._left_behind_at = None  # a restart goes back before that round
        super().crash(permanently)

    def place_in_round(self, uncounted_steps: int) -> Place | None:
        """Return where it is as it hands in a vector, or None if no schedule needs that.

        `uncounted_steps` count if the round uses the vector.
        """
        if not (self.context.schedule.is_used and self.optimizer):
            return None
        counted = self.counted_place + uncounted_steps
        return Place(not self._awaits_first_round, counted, self._next_step, self.optimizer.steps, self._pace_in_run)

    def leave_behind(self, reached: Place) -> None:
        """Record that a shared round has closed without this worker."""
        self._left_behind_at = reached

    def leave_round(self, reached: Place, own: Place, dropped_steps: int | None) -> None:
        """Take the step or the position of the other members, because all may apply the mean with their optimizers.

        Args:
            reached: The place of the furthest member that was in time.
            own: What `place_in_round` has returned for this round.
            dropped_steps: The uncounted steps that it loses because it was late, or None if it was in time.
        """
        if not self.context.shares_rounds:
            if self.optimizer:
                self._last_average = _Average(self.context.clock.now, reached, self.optimizer.steps)
            return
        if self._left_behind_at is None:  # periods may differ, so only such a worker is behind
            return

        # The distances are those at the time of the vectors, because all members may have computed since.
        target = max(reached, self._left_behind_at)
        skipped = max(0, target.counted - own.counted + (dropped_steps or 0))
        self._skip_to(self.counted_place + skipped, self._next_step + max(0, target.step - own.step))
        if dropped_steps is None:
            self._left_behind_at = None
