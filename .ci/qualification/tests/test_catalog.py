"""The parts name tests that exist, and only tests that have run count."""

import json
import re
import subprocess
import tempfile
import unittest
from collections.abc import Mapping
from pathlib import Path

from ..catalog import CHART_REGIONS, NOT_APPLICABLE, ROWS, all_parts
from ..database_status import describe
from ..model import ROOT, Failed, NotRun
from ..processes import POOL
from ..steps import Step, Steps, chart_cases, judge_tests
from ..workspace import Workspace

FILTERS: set[str] = set()


class RecordingSteps(Steps):
    def tests(self, *filters: str, variables: Mapping[str, str] | None = None, is_checked: bool = False) -> Step:
        FILTERS.update(filters)
        return super().tests(*filters, variables=variables, is_checked=is_checked)


def rust_tests() -> dict[str, str]:
    """Returns the line after the signature of each test, by a name that ends as that in the harness does."""
    grep = ["git", "grep", "--untracked", "--files-with-matches", "-E", r"#\[(tokio::)?test", "--", "*.rs"]
    tests = {}
    for path in subprocess.run(grep, cwd=ROOT, check=True, text=True, stdout=subprocess.PIPE).stdout.splitlines():
        module = path.removesuffix(".rs").replace("/", "::")
        for name, line in re.findall(r"test.*\]\n *(?:async )?fn (\w+)\(\) \{\n(.*)", (ROOT / path).read_text()):
            tests[f"{module}::{name}"] = line
    return tests


class Catalog(unittest.TestCase):
    def test_parts_name_existing_tests_and_rows(self) -> None:
        steps = RecordingSteps(Workspace(None, None), None)
        parts = all_parts(steps)
        tests = rust_tests()
        self.assertEqual([part for part in FILTERS if not any(part in name for name in tests)], [])
        of_releases = [name for name, line in tests.items() if re.search(r"needs::\w+_release\(", line)]
        self.assertTrue(of_releases)
        self.assertEqual([name for name in of_releases if not any(part in name for part in FILTERS)], [], "CI skips these")
        self.assertLessEqual(set(CHART_REGIONS), set(chart_cases()))
        cells = {cell for part in parts for cell in part.cells}
        self.assertEqual({row for row, _ in cells}, {*steps.features().values(), *ROWS})
        self.assertFalse(cells & NOT_APPLICABLE)

    def test_each_thorough_test_leaves_its_scenario_in_ci(self) -> None:
        functions = {name.rpartition("::")[2] for name in rust_tests()}
        for names in POOL["rows"](POOL["THOROUGH_TESTS"]):
            self.assertLessEqual({name.rpartition("::")[2] for name in names}, functions)
            repeat, kept = (POOL["Test"]("cluster-tests", name, Path()) for name in names)
            self.assertEqual(POOL["without_thorough"]([repeat, kept]), [kept])

    def test_skipped_or_missing_test_is_not_passed(self) -> None:
        results = Path(self.enterContext(tempfile.TemporaryDirectory()), "results.tsv")
        self.assertRaisesRegex(Failed, "no test matches one", judge_tests, ["one"], results, "")
        results.write_text("passed\t1\t1\tnode\tone\n")
        judge_tests(["one"], results, "1 passed")
        self.assertRaisesRegex(Failed, "no test matches two", judge_tests, ["one", "two"], results, "")
        self.assertRaisesRegex(NotRun, "no FUSE", judge_tests, ["one"], results, "    skipped: a step of one: no FUSE\n")
        for outcome, error in (("skipped", NotRun), ("failed", Failed), ("pending", Failed)):
            results.write_text(f"{outcome}\t1\t1\tnode\tone\n")
            self.assertRaises(error, judge_tests, ["one"], results, "")

    def test_only_database_with_processes_is_foundationdb(self) -> None:
        cluster = {"processes": {"a": {"version": "7.3.79"}, "b": {"version": "7.3.79"}}, "configuration": {"redundancy_mode": "double"}}
        self.assertEqual(describe(json.dumps({"cluster": cluster}).encode()), "FoundationDB 7.3.79 (2 processes, `double`)")
        self.assertRaises(OSError, describe, b"{}")
