"""Which parts a call runs, and what its table shows, in a repository of the test's own."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from ..model import PAGE, Amount, Attempt, Failed, Length, NotRun, Part
from ..schedule import CodeChanged, Schedule
from ..state import Checkout, State, lock
from ..table import BEGIN, END, Table


class Resuming(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.clone = self.folder / "clone"
        (self.clone / PAGE).parent.mkdir(parents=True)
        git(self.clone, "init")
        self.commit("code.rs")
        self.program = "first program"
        self.ran: list[str] = []
        self.errors: dict[str, BaseException] = {}
        self.parts = [
            self.part("a", ("one", "single"), (Amount("QUALIFY_TEST_SECONDS", "s", 10, 100),)),
            self.part("b", ("one", "raft")),
            self.part("c", ("one", "raft")),
        ]

    def part(self, name: str, cell: tuple[str, str], amounts: tuple[Amount, ...] = ()) -> Part:
        def run(attempt: Attempt) -> None:
            self.ran.append(name)
            attempt.result.program = self.program
            if name in self.errors:
                raise self.errors.pop(name)

        return Part(name, name, run, 1, (cell,), amounts)

    def commit(self, name: str) -> None:
        with (self.clone / name).open("a") as file:
            file.write("a line\n")
        git(self.clone, "add", "--all")
        git(self.clone, "commit", "--message", name)

    def state(self) -> State:
        return State(self.folder / "state", Checkout(self.clone), self.program)

    def call(self, length: Length = "short") -> str:
        """Returns the names of the parts that a new call runs."""
        self.ran.clear()
        Schedule(self.state(), length, 1).run(self.parts)
        return "".join(self.ran)

    def table(self) -> Table:
        return Table(self.parts, self.state().valid(), ["one"], {("one", "helm")})

    def cells(self) -> list[str]:
        return [self.table().cell("one", form) for form in ("single", "raft", "foundationdb", "helm")]

    def test_only_failed_and_skipped_parts_are_repeated(self) -> None:
        self.errors = {"a": NotRun("skipped"), "b": Failed("lost")}
        self.assertEqual(self.call(), "abc")
        self.assertEqual(self.cells(), ["not run", "failed", "not run", "not applicable"])
        self.assertEqual(self.call(), "ab")
        self.assertEqual(self.cells(), ["passed", "passed", "not run", "not applicable"])
        self.assertIn("Passed only when repeated with the same code: `b`.", str(self.table()))
        self.assertEqual(self.call(), "")

    def test_interrupted_call_continues_with_unfinished_part(self) -> None:
        self.errors = {"c": KeyboardInterrupt()}
        self.assertRaises(KeyboardInterrupt, self.call)
        self.assertEqual(self.cells()[:2], ["passed", "not run"])
        self.assertEqual(self.call(), "c")

    def test_new_code_or_program_voids_results(self) -> None:
        self.call()
        self.commit("README.md")
        self.commit("docs/NAME.svg")
        self.assertEqual(self.call(), "")
        self.commit("code.rs")
        self.assertEqual(self.cells()[:2], ["not run", "not run"])
        self.assertEqual(self.call(), "abc")
        self.program = "second program"
        self.assertEqual(self.call(), "abc")

    def test_kept_results_name_their_commit(self) -> None:
        self.errors = {"b": Failed("lost")}
        self.call()
        first = self.state().checkout.commit[:8]
        self.commit("code.rs")
        self.program = "second program"
        self.state().keep()
        self.assertEqual(self.call(), "b")
        self.assertIn(f"Commit: {self.state().checkout.commit[:8]} for `b`; {first} for the other parts.", str(self.table()))
        self.assertNotIn("only when repeated", str(self.table()))
        self.state().forget(["c"])
        self.assertEqual(self.call(), "c")
        self.commit("code.rs")
        self.assertEqual(self.call(), "abc")

    def test_greater_length_repeats_timed_parts(self) -> None:
        self.call()
        self.assertEqual(self.call(2.5), "a")
        self.assertEqual(self.call(), "")
        self.assertIn("Lengths: `a` 25 s.", str(self.table()))

    def test_result_of_changed_code_is_not_saved(self) -> None:
        self.parts[1] = Part("b", "b", lambda _: self.commit("code.rs"), 1)
        self.assertRaises(CodeChanged, self.call)
        self.assertEqual(list(self.state().saved()), ["a"])

    def test_part_of_other_call_is_left_to_it(self) -> None:
        self.errors = {"a": Failed("lost")}
        schedule = Schedule(self.state(), "short", 1)
        with lock(self.folder / "state/locks/a"):
            self.assertFalse(schedule.take(self.parts[0], waits=False))
            self.assertTrue(schedule.take(self.parts[1], waits=False))
        self.assertEqual(self.call(), "ac")
        schedule.run(self.parts)
        self.assertEqual(self.ran, ["a", "c"])

    def test_written_table_leaves_tree_clean(self) -> None:
        page = self.clone / PAGE
        page.write_text(f"before\n{BEGIN}old\n{END}after\n")
        self.call()
        self.table().write(page)
        self.assertEqual(page.read_text(), f"before\n{BEGIN}\n{self.table()}\n\n{END}after\n")
        (self.clone / "new.rs").touch()
        self.assertEqual(self.state().checkout.changed_since("HEAD"), ["new.rs"])

    def test_other_machine_continues_with_recorded_results(self) -> None:
        self.errors = {"b": Failed("lost")}
        self.call()
        self.state().write_record()
        self.assertEqual(self.state().checkout.changed_since("HEAD"), [])
        self.commit("README.md")
        shutil.rmtree(self.folder / "state")
        self.assertEqual(State(self.folder / "trial", Checkout(self.clone), uses_record=False).saved(), {})
        State(self.folder / "other", Checkout(self.clone), "second program").write_record()
        self.assertEqual(self.call(), "b")
        self.assertEqual(self.call(), "")
        self.assertIn("Passed only when repeated with the same code: `b`.", str(self.table()))
        self.commit("code.rs")
        shutil.rmtree(self.folder / "state")
        self.assertEqual(self.call(), "abc")

    def test_recorded_results_replace_void_and_earlier_ones(self) -> None:
        self.errors = {"a": Failed("lost")}
        self.call()
        other = State(self.folder / "other", Checkout(self.clone), self.program)
        Schedule(other, "short", 1).run(self.parts)
        other.write_record()
        self.assertEqual(self.call(), "")
        self.assertIn("Passed only when repeated with the same code: `a`.", str(self.table()))
        self.program = "second program"
        self.assertEqual(self.state().valid(), {})
        self.state().keep()
        self.state().forget(["c"])
        self.assertEqual(self.call(), "c")


def git(folder: Path, *arguments: str) -> None:
    settings = ("-c", "user.name=Ann", "-c", "user.email=ann@example.test", "-c", "commit.gpgsign=false")
    subprocess.run(["git", *settings, *arguments], cwd=folder, check=True, capture_output=True)
