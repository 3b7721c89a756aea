"""The SCIM service and the admin API of a test server.

The first argument of a script that uses this module describes the server in JSON: the ports `http`, `https` and
`imaps`, the CA file `authority`, and the admin `token`.
"""

import imaplib
import json
import ssl
import sys
from dataclasses import dataclass
from email.message import Message
from http.client import HTTPConnection, HTTPSConnection
from typing import Any
from urllib.parse import urlencode

SETUP = json.loads(sys.argv[1])
TLS = ssl.create_default_context(cafile=SETUP["authority"])
PASSWORD = "correct horse battery"
USER = "urn:ietf:params:scim:schemas:core:2.0:User"
GROUP = "urn:ietf:params:scim:schemas:core:2.0:Group"
MAIL_GROUP = "urn:ietf:params:scim:schemas:extension:sterna:2.0:Group"

Object = dict[str, Any]


@dataclass
class Response:
    status_code: int
    headers: Message
    text: str

    def json(self) -> Object:
        return json.loads(self.text) if self.text else {}


def exchange(connection: HTTPConnection, method: str, path: str, body: bytes | None, headers: Object) -> Response:
    connection.request(method, path, body, headers)
    response = connection.getresponse()
    return Response(response.status, response.headers, response.read().decode())


def api(method: str, path: str, body: object = None, status: int | None = None) -> Object:
    """Calls the admin API with the admin token. The call must succeed, or have `status`."""
    headers = {"Authorization": "Bearer " + SETUP["token"], "Content-Type": "application/json"}
    connection = HTTPConnection("127.0.0.1", SETUP["http"], timeout=120)
    response = exchange(connection, method, "/v1" + path, None if body is None else json.dumps(body).encode(), headers)
    connection.close()
    assert response.status_code in ([status] if status else [200, 201]), (method, path, response)
    return response.json()


def same(found: object, expected: object) -> None:
    assert found == expected, f"found {found!r}, expected {expected!r}"


def log_in(address: str, password: str) -> imaplib.IMAP4 | None:
    imap = imaplib.IMAP4_SSL("localhost", SETUP["imaps"], ssl_context=TLS, timeout=120)
    try:
        imap.login(address, password)
    except imaplib.IMAP4.error:
        imap.shutdown()
        return None
    return imap


def new_token(address: str, **scope: object) -> str:
    return api("POST", f"/accounts/{address}/tokens", {"name": "provider", **scope})["token"]


class Provider:
    """An identity provider. It uses the public HTTPS port."""

    def __init__(self, domain: str, token: str) -> None:
        self.domain = domain
        self.token = token
        self.connection = HTTPSConnection("localhost", SETUP["https"], timeout=120, context=TLS)

    @classmethod
    def of_new_customer(cls, *domains: str) -> "Provider":
        """Creates the domains, and the administrator `it` in the first."""
        for domain in domains:
            api("POST", "/domains", {"name": domain})
        address = f"it@{domains[0]}"
        api("POST", "/accounts", {"address": address})
        api("PUT", f"/accounts/{address}/role", {"domains": domains, "mail_access": True})
        return cls(domains[0], new_token(address, mail_access=True))

    def send(self, method: str, path: str, body: bytes | None = None) -> Response:
        headers = {"Authorization": "Bearer " + self.token, "Content-Type": "application/scim+json; charset=utf-8"}
        response = exchange(self.connection, method, f"/scim/v2/{self.domain}{path}", body, headers)
        assert not response.text or response.headers["Content-Type"] == "application/scim+json", response
        return response

    def call(self, status: int, method: str, path: str, body: object = None) -> Object:
        response = self.send(method, path, None if body is None else json.dumps(body).encode())
        assert response.status_code == status, (method, path, str(body)[:500], response)
        if status >= 400:
            assert response.json()["status"] == str(status) and response.json()["detail"], response
        return response.json()

    def patch(self, status: int, path: str, *operations: Object) -> Object:
        body = {"schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations}
        return self.call(status, "PATCH", path, body)

    def find(self, path: str, condition: str, **parameters: object) -> list[Object]:
        found = self.call(200, "GET", f"{path}?{urlencode({'filter': condition, **parameters})}")
        same(found["totalResults"], len(found["Resources"]))
        return found["Resources"]

    def add_user(self, name: str, /, **attributes: object) -> str:
        """Returns the path of the new user."""
        return "/Users/" + self.call(201, "POST", "/Users", {"schemas": [USER], "userName": name, **attributes})["id"]

    def set_active(self, status: int, path: str, value: bool) -> Object:
        return self.patch(status, path, {"op": "replace", "value": {"active": value}})


def id_of(path: str) -> str:
    return path.rsplit("/", 1)[1]


def account(address: str) -> Object:
    return api("GET", f"/accounts/{address}")


def receivers(address: str) -> list[str]:
    """Returns the accounts that get the mail for an address."""
    resolved = api("GET", f"/resolve/{address}")
    members = [one["address"] for group in resolved["forwards"] for one in api("GET", f"/groups/{group}/members")["items"]]
    return sorted(resolved["accounts"] + members)


def run_named(scenarios: dict[str, Any]) -> None:
    """Runs the functions that the further arguments name."""
    for name in sys.argv[2:]:
        scenarios[name]()
        print(f"{name}: passed")
