"""What a qualification consists of: parts, the cells of the table that they fill, and their results."""

import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

ROOT = Path(__file__).resolve().parents[2]
# The page that shows the table, from the top of the repository.
PAGE = "docs/develop/qualification.md"
# The results behind that table.
RECORD = "docs/develop/qualification.json"

# The forms of an installation, with the headings of their columns.
FORMS = {"single": "one server", "raft": "Raft", "foundationdb": "FoundationDB", "helm": "Helm"}

Outcome = Literal["passed", "failed", "not run", "not applicable"]
# `short`, `full`, or a multiple of `short`.
Length = Literal["short", "full"] | float


class Failed(Exception):
    """A part has run, and has not passed."""


class NotRun(Exception):
    """A part cannot run, or has left something out."""


@dataclass(frozen=True)
class Amount:
    """A duration or count that grows with the length of the run. Tests read it from `variable`."""

    variable: str
    unit: str
    short: int
    full: int
    # The part's share of the amount, if several parts divide it.
    share: float = 1

    def at(self, length: Length) -> int:
        """Returns the amount for a length. A value in the environment takes precedence."""
        if given := os.environ.get(self.variable):
            total = float(given)
        elif isinstance(length, str):
            total = self.full if length == "full" else self.short
        else:
            total = self.short * length
        return max(1, round(total * self.share))


@dataclass
class Result:
    """What a part has shown, and with what."""

    outcome: Outcome = "not run"
    reason: str = ""
    commit: str = ""
    # Version, kind of build and checksum of the binary under test, if the part has used it.
    program: str = ""
    # The commit and the program for which `--keep` has declared the result valid. An empty program stands for any.
    kept_for_commit: str = ""
    kept_for_program: str = ""
    # Unix time.
    ended: float = 0
    seconds: float = 0
    seed: int = 0
    # By unit.
    amounts: dict[str, int] = field(default_factory=dict)
    # By row, if the rows of the part have separate outcomes.
    rows: dict[str, Outcome] = field(default_factory=dict)
    # The real FoundationDB, if the part has used it.
    database: str = ""
    # How often the part has failed with the same code and program.
    failures: int = 0


@dataclass
class Attempt:
    """One run of a part. The part adds what it has learnt to `result`."""

    result: Result
    log: Path
    # Variables that the part's commands get besides the usual ones.
    variables: dict[str, str]
    seconds_left: float


@dataclass(frozen=True)
class Part:
    """The unit that is chosen, run, saved and repeated."""

    name: str
    title: str
    # Raises `Failed` or `NotRun` unless the part passes.
    run: Callable[[Attempt], None]
    # Estimated wall time of the short length on two cores, without builds.
    minutes: float
    # Row and form of each cell that needs this part. A part without cells is listed below the table.
    cells: tuple[tuple[str, str], ...] = ()
    amounts: tuple[Amount, ...] = ()
    # Parts with the same resource never run at the same time.
    resource: str = ""
    # Why the part cannot run in this call.
    obstacle: str = ""

    def amounts_at(self, length: Length) -> dict[str, int]:
        return {amount.unit: amount.at(length) for amount in self.amounts}

    def limit_seconds(self, length: Length) -> float:
        """Returns the time limit, which leaves room for a busy machine."""
        growth = max((amount.at(length) / (amount.short * amount.share) for amount in self.amounts), default=1)
        return 60 * (20 + 4 * self.minutes * max(1, growth))


def describe(amounts: Mapping[str, int]) -> str:
    return ", ".join(f"{count:,} {unit}" for unit, count in amounts.items())
