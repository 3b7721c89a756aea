"""Runs programs, and waits for conditions."""

import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

# The limit for one step. It is long because a busy machine must not fail a check.
TIMEOUT_SECONDS = 120

Found = TypeVar("Found")


class CommandFailed(Exception):
    """A program has ended with an error. The text has its output."""


def run(*command: str | Path, text: str = "", seconds: float = TIMEOUT_SECONDS) -> str:
    """Runs a program with `text` as its input, and returns its output."""
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=seconds, check=False)
    if done.returncode:
        raise CommandFailed(f"{done.stderr}{done.stdout}in: {' '.join(map(str, command))}")
    return done.stdout


def launch(log: Path, *command: str | Path) -> subprocess.Popen[bytes]:
    with log.open("a") as output:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)


def kill(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.wait()


def wait_for(
    what: str, condition: Callable[[], Found | None], despite: tuple[type[Exception], ...] = (), pause: float = 0.2
) -> Found:
    """Returns the first true value of `condition`. The errors in `despite` count as false values."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    problem = ""
    while time.monotonic() < deadline:
        try:
            if found := condition():
                return found
        except despite as error:
            problem = f": {error!r}"
        time.sleep(pause)
    raise TimeoutError(f"waited {TIMEOUT_SECONDS} s for {what}{problem}")


def same(found: object, expected: object) -> None:
    assert found == expected, f"found {found!r:.300}, expected {expected!r:.300}"
