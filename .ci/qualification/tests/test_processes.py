"""No process of a part survives its time limit, an interruption or a kill."""

import os
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from ..model import ROOT
from ..processes import TIMEOUT, Command
from ..state import lock

# Starts a daemon in a session of its own, writes its id to the pipe in $1, and waits.
PART = 'setsid sleep 600 & echo $! >"$1"; exec sleep 600'
CALLER = """
import os, pathlib, signal, sys
from qualification.processes import Command
from qualification.state import lock
signal.signal(signal.SIGINT, signal.default_int_handler)
folder = pathlib.Path(sys.argv[1])
with lock(folder / "lock"):
    Command(["sh", "-c", sys.argv[2], "sh", folder / "pipe"], os.environ, folder / "log", 600, ["touch", folder / "clean"]).run()
"""


class Processes(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_status_and_time_limit_are_reported(self) -> None:
        log = self.folder / "log"
        self.assertEqual(Command(["sh", "-c", "echo said; exit 3"], os.environ, log, 600).run(), 3)
        self.assertTrue(log.read_text().endswith("\nsaid\n"))
        self.assertEqual(Command(["sleep", "600"], os.environ, log, 0.1).run(), TIMEOUT)

    def test_stopped_caller_leaves_nothing(self) -> None:
        os.mkfifo(self.folder / "pipe")
        for number in (signal.SIGINT, signal.SIGKILL):
            arguments = [sys.executable, "-B", "-c", CALLER, str(self.folder), PART]
            with subprocess.Popen(arguments, cwd=ROOT / ".ci", stderr=subprocess.DEVNULL, start_new_session=True) as caller:
                daemon = int((self.folder / "pipe").read_text())
                os.killpg(caller.pid, number)
            with lock(self.folder / "lock"):
                self.assertFalse(Path(f"/proc/{daemon}").exists())
                self.assertTrue((self.folder / "clean").exists())
                (self.folder / "clean").unlink()
