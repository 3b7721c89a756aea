"""The forms whose nodes are processes on loopback: one server, Raft and FoundationDB."""

import json
import os
import secrets
import shutil
import subprocess
import sys
from argparse import Namespace
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

from installation import PORTS, Installation
from peers import HOST_NAME, Peers
from programs import TIMEOUT_SECONDS, CommandFailed, kill, launch, run, wait_for

ADMIN_PORT = 11425
CLUSTER_PORT = 11426

Settings = dict[str, dict[str, object]]


def toml(value: object) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key} = {toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(str(value) if isinstance(value, Path) else value)


class Single(Installation):
    """One server. The clusters add nodes and settings to it."""

    NODES = 1

    def __init__(self, options: Namespace, folder: Path, cleanup: ExitStack) -> None:
        # The process id keeps two tours apart. The tests in Rust use addresses below 127.192.0.0.
        network = f"127.{192 + os.getpid() // 256 % 63}.{os.getpid() % 256}"
        super().__init__(Peers(f"{network}.9", folder, cleanup), [f"{network}.{node + 1}" for node in range(self.NODES)])
        self.options = options
        self.folder = folder
        self.running: dict[int, subprocess.Popen[bytes]] = {}
        cleanup.callback(self.remove)
        (folder / "backup").mkdir()
        (folder / "bodies").mkdir()
        (folder / "secret").write_text(secrets.token_hex(32))
        for node in range(self.NODES):
            lines = [f"{section} = {toml(values)}\n" for section, values in self.settings(node).items()]
            self.configuration(node).write_text("".join(lines))
            self.start(node)
        for node in range(self.NODES):
            self.await_ready(node)

    def settings(self, node: int) -> Settings:
        listen = {name: [f"{self.address(node)}:{port}"] for name, port in PORTS.items()}
        public = {"https": listen["https"], "dav_port": PORTS["https"], "console": True, "dav": True, "webmail": True}
        return self.peers.settings(str(self.folder / "ca.crt")) | {
            "server": {"host_name": HOST_NAME, "data": self.folder / f"data-{node}"},
            "tls": {"certificate": self.folder / "tls.crt", "key": self.folder / "tls.key"},
            "smtp": {"mx": listen["smtp"], "submission": listen["submission"], "submissions": listen["submissions"]},
            "imap": {"imap": listen["imap"], "imaps": listen["imaps"]},
            "pop3": {"pop3": listen["pop3"], "pop3s": listen["pop3s"]},
            "managesieve": {"listen": listen["sieve"]},
            "public": dict(public),
            "http": {"listen": [f"{self.address(node)}:{ADMIN_PORT}"]},
            "backup": {"store": "folder", "folder": self.folder / "backup", "interval_seconds": 0},
        }

    def cluster_settings(self, node: int, metadata: dict[str, object], **cluster: object) -> Settings:
        address = f"{self.address(node)}:{CLUSTER_PORT}"
        return {
            "metadata": metadata,
            "bodies": {"folder": self.folder / "bodies"},
            "cluster": {"listen": [address], "address": address, "secret_file": self.folder / "secret", **cluster},
        }

    def configuration(self, node: int) -> Path:
        return self.folder / f"node-{node % self.NODES}.toml"

    def log(self, node: int) -> Path:
        return self.folder / f"node-{node}.log"

    def start(self, node: int) -> None:
        self.running[node] = launch(self.log(node), self.options.program, "serve", "--config", self.configuration(node))

    def await_ready(self, node: int) -> None:
        def is_ready() -> bool:
            if self.running[node].poll() is not None:
                raise CommandFailed(f"node {node} has exited: {self.log(node).read_text()[-300:]}")
            with closing(HTTPConnection(self.address(node), ADMIN_PORT, timeout=TIMEOUT_SECONDS)) as connection:
                connection.request("GET", "/health/ready")
                return connection.getresponse().status == 200

        wait_for(f"node {node}", is_ready, (OSError,))

    def command(self, node: int, arguments: list[str], text: str = "") -> str:
        return run(self.options.program, *arguments, "--config", self.configuration(node), text=text)

    def kill(self, node: int) -> None:
        kill(self.running[node])

    def revive(self, node: int) -> None:
        self.start(node)
        self.await_ready(node)

    def remove(self) -> None:
        for node in self.running:
            self.kill(node)
        if self.options.logs:
            for node in self.running:
                shutil.copy(self.log(node), self.options.logs)


class Raft(Single):
    NODES = 3

    def __init__(self, options: Namespace, folder: Path, cleanup: ExitStack) -> None:
        super().__init__(options, folder, cleanup)
        self.await_voters()

    def settings(self, node: int) -> Settings:
        voters = [f"{address}:{CLUSTER_PORT}" for address in self.addresses]
        return super().settings(node) | self.cluster_settings(node, {"engine": "raft"}, voters=voters)


class FoundationDb(Single):
    NODES = 3

    def __init__(self, options: Namespace, folder: Path, cleanup: ExitStack) -> None:
        self.prefix = f"tour-{secrets.token_hex(4)}"
        super().__init__(options, folder, cleanup)

    def settings(self, node: int) -> Settings:
        metadata = {"engine": "foundationdb", "cluster_file": self.options.cluster_file.absolute(), "prefix": self.prefix}
        return super().settings(node) | self.cluster_settings(node, metadata)

    def remove(self) -> None:
        super().remove()
        # All keys begin with the tuple of the prefix.
        clear = rf"writemode on; clearrange \x02{self.prefix}\x00 \x02{self.prefix}\x01"
        try:
            run("fdbcli", "-C", self.options.cluster_file, "--timeout", "20", "--exec", clear)
        except (OSError, CommandFailed) as error:
            print(f"The keys with the prefix {self.prefix} stay in the database: {error}", file=sys.stderr)
