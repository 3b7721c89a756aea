"""What a check can do with an installation of any form: run commands, send mail and HTTP requests, and kill a node."""

import json
import smtplib
import ssl
from abc import ABC, abstractmethod
from dataclasses import dataclass
from email.message import Message
from http.client import HTTPSConnection
from typing import Any

from peers import FAR, Peers
from programs import TIMEOUT_SECONDS, wait_for

DOMAIN = "example.test"
PASSWORD = "correct horse battery"
STRANGER = f"someone@{FAR}"
# Each node has an address of its own, with these ports. The usual ones may belong to another installation.
PORTS = {
    "smtp": 11025,
    "submission": 11587,
    "submissions": 11465,
    "imap": 11143,
    "imaps": 11993,
    "pop3": 11110,
    "pop3s": 11995,
    "sieve": 11190,
    "https": 11443,
}

Json = Any


class NotRun(Exception):
    """This machine lacks something that the check needs. The text says what."""


@dataclass
class Response:
    status: int
    headers: Message
    text: str

    def expect(self, *statuses: int) -> "Response":
        assert self.status in statuses, f"status {self.status}, expected {statuses}: {self.text:.300}"
        return self

    def json(self) -> Json:
        """Returns the result of a request that must succeed. A long operation has it in its last line."""
        return json.loads(self.expect(200, 201).text.splitlines()[-1])


class Installation(ABC):
    """Running servers. The checks name the nodes 0, 1 and 2; a single server stands for all three."""

    def __init__(self, peers: Peers, addresses: list[str]) -> None:
        self.peers = peers
        self.addresses = addresses
        self.tls = ssl.create_default_context(cafile=peers.files / "ca.crt")
        # The clients connect to addresses. The CA has issued only one certificate.
        self.tls.check_hostname = False

    @abstractmethod
    def command(self, node: int, arguments: list[str], text: str = "") -> str:
        """Runs `sterna` on the machine of a node, with `text` as its input."""

    @abstractmethod
    def kill(self, node: int) -> None:
        """Ends a node without a shutdown."""

    @abstractmethod
    def revive(self, node: int) -> None:
        """Returns when a killed node is ready again."""

    def address(self, node: int) -> str:
        return self.addresses[node % len(self.addresses)]

    def sterna(self, line: str, *more: str, node: int = 0) -> Json:
        """Runs a command, and returns the JSON that it prints. Its input is the password."""
        return json.loads(self.command(node, [*line.split(), *more, "--json"], f"{PASSWORD}\n") or "null")

    def await_voters(self) -> None:
        def is_complete() -> bool:
            return [len(group["voters"]) for group in self.sterna("cluster status")["groups"]] == [3, 3]

        wait_for("three voters", is_complete, pause=0.5)

    def http(self, node: int, request: str, body: object = None, headers: dict[str, str] | None = None) -> Response:
        """Sends a request such as `GET /mail/` to the public port. A body that is not `bytes` is sent as JSON."""
        method, path = request.split()
        content = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        connection = HTTPSConnection(self.address(node), PORTS["https"], timeout=TIMEOUT_SECONDS, context=self.tls)
        try:
            connection.request(method, path, content, {"Content-Type": "application/json"} | (headers or {}))
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read().decode())
        finally:
            connection.close()

    def deliver(self, recipients: list[str], message: bytes, sender: str = STRANGER, node: int = 0) -> str:
        """Sends a message as another mail server does, and returns its queue id."""
        with smtplib.SMTP(self.address(node), PORTS["smtp"], f"mx.{FAR}", TIMEOUT_SECONDS) as smtp:
            smtp.starttls(context=self.tls)
            smtp.ehlo()
            return transfer(smtp, sender, recipients, message)


def transfer(smtp: smtplib.SMTP, sender: str, recipients: list[str], message: bytes) -> str:
    """Sends a message that the server must accept for all recipients, and returns its queue id."""

    def accepted(reply: tuple[int, bytes]) -> str:
        if reply[0] != 250:
            raise smtplib.SMTPResponseException(*reply)
        return reply[1].decode()

    accepted(smtp.mail(sender))
    for recipient in recipients:
        accepted(smtp.rcpt(recipient))
    return accepted(smtp.data(message)).split()[-1]
