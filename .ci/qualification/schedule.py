"""Runs the parts that have not passed yet, one after the other, and saves each result at once."""

import time
from dataclasses import dataclass, field

from .model import Attempt, Failed, Length, NotRun, Part, Result, describe
from .state import State, lock


class CodeChanged(Exception):
    """The files have changed during the call, so its further results would belong to no commit."""


@dataclass
class Schedule:
    """One call. A trial accepts changed files."""

    state: State
    length: Length
    seed: int
    is_trial: bool = False
    began: float = field(default_factory=time.time)

    def has_passed(self, part: Part) -> bool:
        """Returns whether the part has a valid result that has passed, at this length or a greater one."""
        result = self.state.valid().get(part.name)
        if result is None or result.outcome != "passed":
            return False
        return all(result.amounts.get(unit, 0) >= count for unit, count in part.amounts_at(self.length).items())

    def is_due(self, part: Part) -> bool:
        result = self.state.valid().get(part.name)
        has_failed_in_other_call = result is not None and result.outcome == "failed" and result.ended > self.began
        return not self.has_passed(part) and not has_failed_in_other_call

    def run(self, parts: list[Part]) -> None:
        """Leaves the parts whose lock another call holds for the end, so that several calls share the work."""
        waiting = list(parts)
        while waiting:
            first_free = next((part for part in waiting if self.take(part, waits=False)), None)
            if first_free is None:
                print(f"{waiting[0].name}: waiting for another call", flush=True)
                self.take(waiting[0], waits=True)
            waiting.remove(first_free or waiting[0])

    def take(self, part: Part, waits: bool) -> bool:
        """Runs the part if it is due. Returns False if its lock is taken."""
        if not self.is_due(part):
            return True
        if part.obstacle:
            print(f"{part.name}: not run: {part.obstacle}", flush=True)
            return True
        with lock(self.state.folder / "locks" / (part.resource or part.name), waits) as is_held:
            if is_held and self.is_due(part):
                self.check_code()
                result = self.attempt(part)
                self.check_code()
                self.state.save(part.name, result)
            return is_held

    def check_code(self) -> None:
        if not self.is_trial and not self.state.checkout.is_unchanged():
            raise CodeChanged

    def attempt(self, part: Part) -> Result:
        log = self.state.folder / "logs" / f"{part.name}.log"
        log.parent.mkdir(exist_ok=True)
        before = self.state.saved().get(part.name)
        if before and before.failures and log.exists():
            log.replace(log.with_name(f"{part.name}.{time.strftime('%Y%m%d-%H%M%S')}.log"))
        log.write_text("")
        result = Result(commit=self.state.checkout.commit, seed=self.seed, amounts=part.amounts_at(self.length))
        variables = {amount.variable: str(amount.at(self.length)) for amount in part.amounts}
        print(f"{part.name}: started at {time.strftime('%H:%M')}, {describe(result.amounts) or part.title}", flush=True)
        try:
            part.run(Attempt(result, log, variables, part.limit_seconds(self.length)))
            result.outcome = "passed"
        except NotRun as error:
            result.outcome, result.reason = "not run", str(error)
        except (Failed, OSError) as error:
            result.outcome, result.reason = "failed", str(error)
        result.ended = time.time()
        details = f": {result.reason}\n    see {log}" if result.reason else ""
        print(f"{part.name}: {result.outcome} after {result.seconds / 60:.1f} minutes{details}", flush=True)
        return result
