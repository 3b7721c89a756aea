"""The saved results, and the rules for which of them still hold."""

import fcntl
import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from .model import PAGE, RECORD, Result


def is_documentation(path: str) -> bool:
    return path.startswith("docs/") or path.endswith(".md")


def may_be_same(program: str, other: str) -> bool:
    """Compares two programs. An empty name stands for any."""
    return program == other or not program or not other


class Checkout:
    """A clone, and the commit at which the call has found it."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.commit = self.git("rev-parse", "HEAD").strip()
        self.compared = {self.commit: True}

    def git(self, *arguments: str) -> str:
        return subprocess.run(["git", *arguments], cwd=self.folder, check=True, text=True, capture_output=True).stdout

    def changed_since(self, commit: str) -> list[str]:
        """Returns the files that differ from a commit, and new files. The table and its record are left out."""
        names = self.git("diff", "--name-only", "--no-renames", "-z", commit, "--")
        names += self.git("ls-files", "--others", "--exclude-standard", "-z")
        return [name for name in names.split("\0") if name not in ("", PAGE, RECORD)]

    def is_unchanged(self) -> bool:
        """Returns whether the files still have the code of the commit."""
        return all(map(is_documentation, self.changed_since(self.commit)))

    def has_code_of(self, commit: str) -> bool:
        """Returns whether another commit differs only in documentation."""
        if commit not in self.compared:
            try:
                names = self.git("diff", "--name-only", "--no-renames", "-z", commit, self.commit, "--").split("\0")
                self.compared[commit] = all(map(is_documentation, filter(None, names)))
            except subprocess.CalledProcessError:
                self.compared[commit] = False
        return self.compared[commit]


@contextmanager
def lock(path: Path, waits: bool = True) -> Iterator[bool]:
    """Holds a lock that all calls share. Yields False if another call has it and `waits` is false."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | (0 if waits else fcntl.LOCK_NB))
            is_held = True
        except BlockingIOError:
            is_held = False
        yield is_held


def read(file: Path) -> dict[str, Result]:
    fields = json.loads(file.read_text()) if file.exists() else {}
    return {name: Result(**one) for name, one in fields.items()}


def as_json(results: dict[str, Result]) -> str:
    """Returns an object with one line for each part."""
    lines = (f"{json.dumps(name)}: {json.dumps(asdict(result))}" for name, result in sorted(results.items()))
    return "{\n" + ",\n".join(lines) + "\n}\n"


@dataclass
class State:
    """The file of results in `folder`. Several calls may use it at once. The clone's record supplements it."""

    folder: Path
    checkout: Checkout
    # Version and checksum of the program that the user has named. If it is empty, the program follows from the commit.
    program: str = ""
    uses_record: bool = True
    file: Path = field(init=False)

    def __post_init__(self) -> None:
        self.file = self.folder / "results.json"

    def saved(self) -> dict[str, Result]:
        """Returns a result for each part. If the record has another one, prefers the one that holds, and then the later one."""
        results = read(self.checkout.folder / RECORD) if self.uses_record else {}
        for name, own in read(self.file).items():
            both = (own, results.get(name, own))
            results[name] = max(both, key=lambda result: (self.holds(result), result.ended))
            # A pass on one machine must not hide a failure on the other.
            if all(map(self.holds, both)):
                results[name].failures = max(result.failures for result in both)
        return results

    def valid(self) -> dict[str, Result]:
        """Returns the results that hold for the present commit and program."""
        return {name: result for name, result in self.saved().items() if self.holds(result)}

    def holds(self, result: Result) -> bool:
        origins = [(result.commit, result.program), (result.kept_for_commit, result.kept_for_program)]
        return any(commit and self.checkout.has_code_of(commit) and may_be_same(program, self.program) for commit, program in origins)

    @contextmanager
    def editing(self) -> Iterator[dict[str, Result]]:
        with lock(self.folder / "locks/results"):
            results = self.saved()
            yield results
            new = self.file.with_suffix(".new")
            new.write_text(as_json(results))
            new.replace(self.file)

    def save(self, name: str, result: Result) -> None:
        """Saves a result. Failures of the same code are counted, so that a repetition hides none."""
        with self.editing() as results:
            before = results.get(name)
            if before and self.checkout.has_code_of(before.commit) and may_be_same(before.program, result.program):
                result.failures = before.failures
            result.failures += result.outcome == "failed"
            results[name] = result

    def write_record(self) -> None:
        """Writes the results into the clone, so that another machine can go on with the other parts."""
        (self.checkout.folder / RECORD).write_text(as_json(self.saved()))

    def keep(self) -> None:
        """Declares all results valid for the present commit and program."""
        with self.editing() as results:
            for result in results.values():
                result.kept_for_commit = self.checkout.commit
                result.kept_for_program = self.program if result.program else ""

    def forget(self, names: list[str]) -> None:
        """Lets parts count as not run, also for later calls."""
        with self.editing() as results:
            for name in results.keys() & names:
                before = results[name]
                results[name] = replace(before, outcome="not run", reason="to be repeated", rows={}, ended=time.time())
