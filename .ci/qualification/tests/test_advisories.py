"""The check of advisories passes only if it has read a database. The real npm asks a registry on loopback."""

import json
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from ..catalog import all_parts
from ..model import Attempt, Failed, NotRun, Result
from ..steps import Steps
from ..workspace import Workspace

ADVISORY = {"id": 1, "title": "a flaw", "url": "https://example.test/1", "severity": "low", "vulnerable_versions": "*"}


class Advisories(unittest.TestCase):
    def check(self, status: int, *affected: str) -> None:
        class Registry(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                self.rfile.read(int(self.headers["Content-Length"]))
                self.send_response(status)
                self.end_headers()
                self.wfile.write(json.dumps({name: [ADVISORY] for name in affected}).encode())

            def do_GET(self) -> None:
                self.send_error(404)

        registry = self.enterContext(ThreadingHTTPServer(("127.0.0.1", 0), Registry))
        threading.Thread(target=registry.serve_forever).start()
        self.addCleanup(registry.shutdown)
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = folder / "log"
        settings = {"registry": f"http://127.0.0.1:{registry.server_port}", "noproxy": "127.0.0.1", "cache": str(folder)}
        variables = {f"npm_config_{name}": value for name, value in settings.items()}
        variables |= {name.upper(): value for name, value in variables.items()}
        (part,) = [part for part in all_parts(Steps(Workspace(None, None), None)) if part.name == "advisories-npm"]
        part.run(Attempt(Result(), self.log, variables, 200))

    def test_missing_database_is_not_run(self) -> None:
        self.assertRaises(NotRun, self.check, 404)

    def test_advisory_on_bundled_library_fails(self) -> None:
        for name in ("dompurify", "uplot"):
            self.assertRaises(Failed, self.check, 200, name)
            self.assertIn(f"{name} *: a flaw", self.log.read_text())

    def test_advisory_on_build_tool_passes(self) -> None:
        self.check(200, "esbuild")
        self.assertRegex(self.log.read_text(), "no advisories on .*dompurify")
