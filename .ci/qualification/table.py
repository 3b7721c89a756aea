"""Shows results as Markdown: features by form, the parts that have no cell, and what each result comes from."""

import textwrap
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from .model import FORMS, Outcome, Part, Result, describe

BEGIN = "<!-- Written by `.ci/qualify --write`. -->\n"
END = "<!-- End of what `.ci/qualify` writes. -->\n"
WORDS: dict[Outcome, str] = {"passed": "run", "failed": "failed", "not run": "not run", "not applicable": "n/a"}
# A cell that needs several parts shows the first of these outcomes that one of them has.
PRECEDENCE: tuple[Outcome, ...] = ("failed", "not run", "passed", "not applicable")


def markdown(heading: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    lines = [heading, ["---"] * len(heading), *rows]
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "\n".join(f"| {' | '.join(map(str.ljust, line, widths))} |" for line in lines)


@dataclass(frozen=True)
class Table:
    parts: Sequence[Part]
    # Only those that are valid.
    results: Mapping[str, Result]
    rows: Sequence[str]
    not_applicable: Collection[tuple[str, str]]

    def cell(self, row: str, form: str) -> Outcome:
        if (row, form) in self.not_applicable:
            return "not applicable"
        results = [self.results.get(part.name, Result()) for part in self.parts if (row, form) in part.cells]
        outcomes = {result.rows.get(row, "not run") if result.rows else result.outcome for result in results}
        return next((outcome for outcome in PRECEDENCE if outcome in outcomes), "not run")

    def ran(self) -> dict[str, Result]:
        results = {part.name: self.results.get(part.name, Result()) for part in self.parts}
        return {name: result for name, result in results.items() if result.outcome != "not run" or result.rows}

    def origin(self, label: str, value_of: Callable[[Result], str], rest: str = "the other parts") -> list[str]:
        """Returns a line with the values of one property. Each value but the most frequent one names its parts."""
        groups: dict[str, list[str]] = {}
        for name, result in self.ran().items():
            if value := value_of(result):
                groups.setdefault(value, []).append(f"`{name}`")
        if not groups:
            return []
        *rare, usual = sorted(groups, key=lambda value: len(groups[value]))
        values = [f"{value} for {', '.join(groups[value])}" for value in rare]
        return [f"{label}: {'; '.join([*values, f'{usual} for {rest}'] if rare else [usual])}."]

    def notes(self) -> list[str]:
        ran = self.ran()
        if not ran:
            return ["No part has run."]
        days = sorted({time.strftime("%Y-%m-%d", time.gmtime(result.ended)) for result in ran.values()})
        minutes = sum(result.seconds for result in ran.values()) / 60
        notes = self.origin("Commit", lambda result: result.commit[:8])
        notes += self.origin("Program", lambda result: result.program)
        notes += self.origin("Database", lambda result: result.database, "the other parts on FoundationDB")
        notes += [f"Date: {days[0]}{f' to {days[-1]}' if days[1:] else ''}. Minutes of all parts, without builds: {minutes:.0f}."]
        notes += self.origin("Seed", lambda result: str(result.seed))
        if lengths := [f"`{name}` {describe(result.amounts)}" for name, result in ran.items() if result.amounts]:
            notes += [f"Lengths: {'; '.join(lengths)}."]
        if repeated := [f"`{name}`" for name, result in ran.items() if result.outcome == "passed" and result.failures]:
            notes += [f"Passed only when repeated with the same code: {', '.join(repeated)}."]
        return notes

    def __str__(self) -> str:
        features = [[row, *(WORDS[self.cell(row, form)] for form in FORMS)] for row in self.rows]
        others = [[part.title, WORDS[self.results.get(part.name, Result()).outcome]] for part in self.parts if not part.cells]
        notes = [textwrap.fill(f"- {note}", 130, subsequent_indent="  ", break_on_hyphens=False) for note in self.notes()]
        tables = [markdown(["feature", *FORMS.values()], features), markdown(["other check", "result"], others)]
        return "\n\n".join([*tables, "\n".join(notes)])

    def write(self, page: Path) -> None:
        """Replaces what stands between the markers of a page."""
        before, _, rest = page.read_text().partition(BEGIN)
        _, end, after = rest.partition(END)
        if not end:
            raise OSError(f"{page} lacks the markers of the table")
        page.write_text(f"{before}{BEGIN}\n{self}\n\n{END}{after}")
