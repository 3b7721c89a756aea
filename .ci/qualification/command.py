"""Runs everything that CI leaves out, and prints a table of features by form (docs/develop/qualification.md).

Each result is saved at once. Another call runs only the parts that have not passed, so it continues after a failure,
Ctrl-C or a kill. Several calls may run at once, and share the parts among themselves. Results are void for another
program, and for a commit that changes more than documentation.

The exit status is 0 if all chosen parts have run and passed, 1 if not, and 2 if the call is refused."""

import argparse
import math
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from .catalog import NOT_APPLICABLE, ROWS, all_parts
from .model import PAGE, RECORD, ROOT, Length, NotRun, Part, Result, describe
from .processes import STOP_SIGNALS
from .schedule import CodeChanged, Schedule
from .state import Checkout, State
from .steps import Database, Steps
from .table import Table, markdown
from .workspace import Workspace

EPILOG = """\
The builds honour CARGO_TARGET_DIR, CARGO_INCREMENTAL and RUSTC_WORKSPACE_WRAPPER, as .ci/test does. The variables of the tests
(cluster-tests/tests/README.md), STERNA_SIMULATION_SECONDS and STERNA_FUZZ_SECONDS take precedence over --length."""


class Refused(Exception):
    """The call cannot begin."""


def length(text: str) -> Length:
    if text == "short":
        return "short"
    if text == "full":
        return "full"
    if not 0 < float(text) < math.inf:
        raise ValueError(text)
    return float(text)


def existing_file(text: str) -> Path:
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a file")
    return Path(text).absolute()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("parts", nargs="*", metavar="PART", help="a part, or words of its name: `soak`, `helm`, `upgrade-0.3` (default: all)")
    add("--skip", action="append", default=[], metavar="PART", help="leave these parts out; may be repeated")
    add("--list", action="store_true", help="run nothing, and list the parts with their lengths and results")
    add("--table", action="store_true", help="run nothing, and print the table")
    add("--write", action="store_true", help=f"also write the table into {PAGE}, and the results into {RECORD}")
    add("--length", type=length, default="full", help="`short`, `full` (default), or a number that multiplies `short`")
    add("--seed", type=int, default=1, help="the first seed of the simulator, the fuzzers and the tests (default: 1)")
    add("--program", type=existing_file, metavar="FILE", help="a release or debug binary of this commit (default: build a release)")
    add("--keep", action="store_true", help="keep the saved results, although the commit or the program has changed")
    add("--again", action="store_true", help="forget the results of the chosen parts")
    add("--trial", action="store_true", help="accept uncommitted changes, and neither use nor save results")
    add("--folder", type=Path, help="for results and logs (default: `qualify` in Cargo's target folder)")
    add = parser.add_argument_group("a real FoundationDB").add_argument
    add("--cluster-file", type=existing_file, metavar="FILE", help="of a database for tests; the parts leave their keys in it")
    add("--client-library", type=existing_file, metavar="FILE", help="libfdb_c.so (default: the system's)")
    add("--database-fault", type=existing_file, metavar="PROGRAM", help="disturbs the database, and returns when it works again")
    add("--database-partition", type=existing_file, metavar="PROGRAM", help="the same for partitions; gets the process id of a node")
    arguments = parser.parse_intermixed_args()
    if arguments.trial and (arguments.write or arguments.keep):
        parser.error("--trial saves nothing, so it excludes --write and --keep")
    if (arguments.client_library or arguments.database_fault or arguments.database_partition) and not arguments.cluster_file:
        parser.error("--client-library, --database-fault and --database-partition need --cluster-file")
    if not 0 < arguments.seed < 2**32:
        parser.error("--seed must be at least 1, and less than 2^32")
    return arguments


def choose(parts: list[Part], wanted: list[str], skipped: list[str]) -> list[Part]:
    def named_by(words: list[str]) -> list[Part]:
        return [part for part in parts if any(f"-{word}-" in f"-{part.name}-" for word in words)]

    if unknown := [word for word in wanted + skipped if not named_by([word])]:
        raise Refused(f"no part is named {', '.join(unknown)}: see --list")
    chosen = [part for part in (named_by(wanted) if wanted else parts) if part not in named_by(skipped)]
    if not chosen:
        raise Refused("--skip leaves no part")
    return chosen


def print_list(parts: list[Part], schedule: Schedule) -> None:
    results = schedule.state.valid()
    rows = []
    for part in parts:
        outcome = results.get(part.name, Result()).outcome
        rows.append([part.name, part.title, describe(part.amounts_at(schedule.length)), f"{part.minutes:g}", outcome])
    print(markdown(["part", "what", "length", "minutes if short", "result"], rows))


def prepare(arguments: argparse.Namespace, state: State, chosen: list[Part]) -> None:
    """Checks the files, and applies --keep and --again."""
    if not arguments.trial and (changed := state.checkout.changed_since(state.checkout.commit)):
        raise Refused(f"results must belong to a commit: commit or remove {', '.join(changed[:5])}, or use --trial")
    if arguments.keep:
        state.keep()
    if arguments.again:
        state.forget([part.name for part in chosen])
    if void := state.saved().keys() - state.valid().keys():
        print(f"Void, because the commit or the program has changed (see --keep): {', '.join(sorted(void))}", flush=True)


def qualify(arguments: argparse.Namespace) -> int:
    workspace = Workspace(arguments.folder and arguments.folder.absolute(), arguments.program)
    workspace.folder.mkdir(parents=True, exist_ok=True)
    if arguments.trial and not arguments.list:
        workspace.folder = Path(tempfile.mkdtemp(prefix="trial-", dir=workspace.folder))
    programs = (arguments.database_fault, arguments.database_partition)
    database = arguments.cluster_file and Database(arguments.cluster_file, arguments.client_library, *programs)
    steps = Steps(workspace, database)
    parts = all_parts(steps)
    chosen = choose(parts, arguments.parts, arguments.skip)
    program = workspace.program_identity if arguments.program else ""
    state = State(workspace.folder, Checkout(ROOT), program, uses_record=not arguments.trial)
    schedule = Schedule(state, arguments.length, arguments.seed, arguments.trial)
    if arguments.list:
        print_list(chosen, schedule)
        return 0
    prepare(arguments, state, chosen)
    if not arguments.table:
        workspace.copy_debug_program()
        print(f"The logs are in {workspace.folder / 'logs'}.", flush=True)
        schedule.run(chosen)
    table = Table(parts, state.valid(), [*steps.features().values(), *ROWS], NOT_APPLICABLE)
    print(f"\n{table}\n")
    if arguments.write:
        table.write(ROOT / PAGE)
        state.write_record()
    open_parts = [part for part in chosen if not schedule.has_passed(part)]
    for part in open_parts:
        result = table.results.get(part.name, Result(reason=part.obstacle))
        outcome = "passed only at a shorter length" if result.outcome == "passed" else result.outcome
        print(f"{part.name}: {outcome}{f': {result.reason}' if result.reason else ''}")
    print(f"{len(chosen) - len(open_parts)} of {len(chosen)} chosen parts have passed.")
    return 1 if open_parts else 0


def main() -> int:
    arguments = parse_arguments()
    for number in STOP_SIGNALS:
        # `nohup` sets SIGHUP to be ignored.
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)
    try:
        return qualify(arguments)
    except KeyboardInterrupt:
        print("\nqualify: interrupted. Another call continues with the unfinished parts.", file=sys.stderr)
        return 130
    except CodeChanged:
        print("qualify: the code has changed during the call, so the last part is not saved", file=sys.stderr)
    except (Refused, NotRun, OSError, subprocess.CalledProcessError) as error:
        print(f"qualify: {error}", file=sys.stderr)
    return 2
