"""Runs a command with a time limit, so that none of its processes outlives it, even if the caller is killed."""

import ctypes
import os
import runpy
import shlex
import signal
import subprocess
import time
import traceback
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from .model import ROOT

POOL = runpy.run_path(str(ROOT / ".ci/pool"))
STOP_SIGNALS: set[signal.Signals] = POOL["STOP_SIGNALS"]
# The exit status of a command that has reached its time limit.
TIMEOUT: int = POOL["TIMEOUT"]
# How long an interrupted command may clean up before it is killed.
GRACE_SECONDS = 60


@dataclass(frozen=True)
class Command:
    """A command that runs at the top of the repository, and appends its output to `log`."""

    arguments: Sequence[str | Path]
    environment: Mapping[str, str]
    log: Path
    limit_seconds: float
    # Runs afterwards in any case, to remove what is no process.
    clean_up: Sequence[str | Path] = ()

    def run(self) -> int:
        """Returns the exit status. After Ctrl-C, waits until all processes have ended and raises it again."""
        with self.log.open("a") as log:
            print("$", shlex.join(map(str, self.arguments)), file=log)
        caller = os.getpid()
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD, *STOP_SIGNALS})
        supervisor = os.fork()
        if supervisor == 0:
            status = 1
            try:
                status = self.supervise(caller)
            except (OSError, subprocess.SubprocessError):
                traceback.print_exc()
            finally:
                os._exit(status)
        try:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            os.waitid(os.P_PID, supervisor, os.WEXITED | os.WNOWAIT)
        except KeyboardInterrupt:
            os.kill(supervisor, signal.SIGTERM)
            raise
        finally:
            status = os.waitpid(supervisor, 0)[1]
        return os.waitstatus_to_exitcode(status)

    def supervise(self, caller: int) -> int:
        """Runs in a process that inherits all orphans of the command. It has a session of its own, so that it survives
        a kill of the caller's process group. It shares the caller's locks, so the next call waits for its clean-up."""
        os.setsid()
        libc = ctypes.CDLL(None)
        libc.prctl(POOL["PR_SET_CHILD_SUBREAPER"], ctypes.c_ulong(1))
        libc.prctl(POOL["PR_SET_PDEATHSIG"], ctypes.c_ulong(signal.SIGTERM))
        if os.getppid() != caller:
            return 1
        log = os.open(self.log, os.O_WRONLY | os.O_APPEND)
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(log, 1)
        os.dup2(log, 2)
        os.chdir(ROOT)
        try:
            return self.run_to_end(self.arguments, self.limit_seconds)
        finally:
            if self.clean_up:
                self.run_to_end(self.clean_up, GRACE_SECONDS, is_interruptible=False)

    def run_to_end(self, arguments: Sequence[str | Path], seconds: float, is_interruptible: bool = True) -> int:
        defaults = (signal.SIGPIPE, signal.SIGXFSZ, *STOP_SIGNALS)
        child = os.posix_spawnp(arguments[0], tuple(arguments), self.environment, setpgroup=0, setsigmask=(), setsigdef=defaults)
        try:
            status = wait(child, seconds, STOP_SIGNALS if is_interruptible else set())
            if status is not None:
                return status
            # The scripts clean up after SIGINT, as after Ctrl-C.
            os.killpg(child, signal.SIGINT)
            wait(child, GRACE_SECONDS, set())
            return TIMEOUT
        finally:
            POOL["kill_descendants"]()


def wait(child: int, seconds: float, stop_signals: set[signal.Signals]) -> int | None:
    """Returns the child's exit status, or None after the time or one of the signals. Reaps orphans meanwhile."""
    deadline = time.monotonic() + seconds
    while received := signal.sigtimedwait({signal.SIGCHLD, *stop_signals}, max(0, deadline - time.monotonic())):
        if received.si_signo != signal.SIGCHLD:
            break
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            if ended[0] == child:
                status = os.waitstatus_to_exitcode(ended[1])
                return status if status >= 0 else 128 - status
    return None
