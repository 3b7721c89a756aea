"""Users of a test server or cluster, with JMAP, IMAP and SMTP.

The first argument of a script that uses this module describes the servers in JSON: `nodes` with the ports `http`,
`imaps` and `mx` and the CA file `authority`; `password`, `domain`, and `cli`, the binary with its configuration.
"""

import imaplib
import json
import smtplib
import ssl
import subprocess
import sys
from base64 import b64encode
from http.client import HTTPConnection
from typing import Any

SETUP = json.loads(sys.argv[1])
NODES = range(len(SETUP["nodes"]))
URN = "urn:ietf:params:jmap:"

Object = dict[str, Any]


class MethodError(Exception):
    """An `error` response. Its argument is the type."""


def cli(*arguments: str) -> None:
    binary, configuration = SETUP["cli"]
    command = [binary, *arguments, "--config", configuration]
    subprocess.run(command, input=SETUP["password"] + "\n", text=True, check=True, stdout=subprocess.DEVNULL)


def deliver(address: str, message: bytes, node: int = 0) -> None:
    with smtplib.SMTP("127.0.0.1", SETUP["nodes"][node]["mx"], "client.example", timeout=60) as smtp:
        smtp.sendmail("someone@elsewhere.test", [address], message)


class User:
    def __init__(self, name: str, password: str | None = None) -> None:
        self.address = name if "@" in name else f"{name}@{SETUP['domain']}"
        self.password = password or SETUP["password"]
        self.connections: dict[int, imaplib.IMAP4] = {}
        session = self.session()
        self.id = session["primaryAccounts"][URN + "mail"]
        self.using = list(session["capabilities"])

    def http(self, path: str, body: bytes | None = None, node: int = 0) -> tuple[int, bytes]:
        login = b64encode(f"{self.address}:{self.password}".encode()).decode()
        headers = {"Authorization": "Basic " + login, "Content-Type": "application/json"}
        connection = HTTPConnection("127.0.0.1", SETUP["nodes"][node]["http"], timeout=60)
        try:
            connection.request("GET" if body is None else "POST", path, body, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def session(self) -> Object:
        status, body = self.http("/jmap/session")
        assert status == 200, body
        return json.loads(body)

    def request(self, calls: list[tuple[str, Object]], using: list[str] | None = None, node: int = 0) -> Object:
        listed = [[name, arguments, str(number)] for number, (name, arguments) in enumerate(calls)]
        request = {"using": self.using if using is None else using, "methodCalls": listed}
        status, body = self.http("/jmap/api", json.dumps(request).encode(), node)
        assert status == 200, body
        return json.loads(body)

    def call(self, method: str, node: int = 0, **arguments: object) -> Object:
        """Calls a method, in the user's own account unless `accountId` is given."""
        request = [(method, {"accountId": self.id, **arguments})]
        name, response, _ = self.request(request, node=node)["methodResponses"][0]
        if name == "error":
            raise MethodError(response["type"])
        return response

    def error(self, method: str, **arguments: object) -> str | None:
        try:
            self.call(method, **arguments)
        except MethodError as error:
            return str(error)
        return None

    def imap(self, node: int = 0) -> imaplib.IMAP4:
        if node not in self.connections:
            context = ssl.create_default_context(cafile=SETUP["nodes"][node]["authority"])
            imap = imaplib.IMAP4_SSL("localhost", SETUP["nodes"][node]["imaps"], ssl_context=context, timeout=60)
            imap.login(self.address, self.password)
            self.connections[node] = imap
        return self.connections[node]


def ok(result: tuple[str, list[Any]]) -> list[Any]:
    """Returns the data of an IMAP command that must succeed."""
    assert result[0] == "OK", result
    return [item for item in result[1] if item is not None]
