"""JMAP over a WebSocket of the package `websockets` (RFC 8887), with the examples of RFC 9404 as requests.

Arguments: HTTPS port, port of the MX, CA file, login, password.
"""

import asyncio
import json
import smtplib
import ssl
import sys
import urllib.request
from base64 import b64encode
from contextlib import closing

from websockets.asyncio.client import connect
from websockets.exceptions import ConnectionClosed, InvalidStatus

https, mx, ca, login, password = sys.argv[1:]
context = ssl.create_default_context(cafile=ca)
headers = {"Authorization": "Basic " + b64encode(f"{login}:{password}".encode()).decode()}
request = urllib.request.Request(f"https://localhost:{https}/.well-known/jmap", headers=headers)
session = json.load(urllib.request.urlopen(request, context=context))
account = session["primaryAccounts"]["urn:ietf:params:jmap:blob"]
loop = asyncio.new_event_loop()


def wait(operation):
    return loop.run_until_complete(asyncio.wait_for(operation, 60))


class Socket:
    """Blocking calls to the asyncio client, which uses one thread.

    `websockets.sync` reads and writes one TLS connection in two threads, which OpenSSL does not support. It
    can lose the handshake request if it reads a TLS 1.3 session ticket at the same time.
    """

    def __init__(self, url, **options):
        # The event loop runs only during calls, so the client's own pings could time out between them.
        self.connection = wait(connect(url, ping_interval=None, **options))

    def send(self, message):
        wait(self.connection.send(message))

    def recv(self):
        return wait(self.connection.recv())

    def close(self):
        wait(self.connection.close())


def open_socket(**options):
    options = {"subprotocols": ["jmap"], "additional_headers": headers, "proxy": None, "open_timeout": 60} | options
    return Socket(session["capabilities"]["urn:ietf:params:jmap:websocket"]["url"], ssl=context, **options)


def receive():
    return json.loads(socket.recv())


def call(*calls):
    calls = [[name, {"accountId": account} | arguments, "c"] for name, arguments in calls]
    socket.send(json.dumps({"@type": "Request", "id": "R1", "using": list(session["capabilities"]), "methodCalls": calls}))
    response = receive()
    assert (response["@type"], response["requestId"], response["sessionState"]) == ("Response", "R1", session["state"])
    return [arguments for _, arguments, _ in response["methodResponses"]]


def deliver():
    with smtplib.SMTP("127.0.0.1", int(mx)) as server:
        server.sendmail("someone@elsewhere.test", [login], "Subject: new\r\n\r\nHello.\r\n")


def enable_push(**fields):
    socket.send(json.dumps({"@type": "WebSocketPushEnable", "dataTypes": ["Email"]} | fields))


def close_code(message):
    with closing(open_socket()) as other:
        try:
            other.send(message)
            assert json.loads(other.recv())["limit"] == "maxSizeRequest"
            other.recv()
        except ConnectionClosed as closed:
            return closed.rcvd and closed.rcvd.code


for options, status in [({"additional_headers": {}}, 401), ({"subprotocols": None}, 400), ({"origin": "https://a.test"}, 403)]:
    try:
        open_socket(**options)
        raise AssertionError(options)
    except InvalidStatus as error:
        assert error.response.status_code == status, error
assert close_code(b"binary") == 1003
# The connection may be reset before the client has read the close code.
assert close_code(" " * (2 << 20) + "{}") in (1009, None)

socket = open_socket()
for text, kind in [("{", "notJSON"), ('{"id": "R2"}', "notRequest")]:
    socket.send(text)
    error = receive()
    assert (error["@type"], error["type"]) == ("RequestError", f"urn:ietf:params:jmap:error:{kind}"), error
assert error["requestId"] == "R2"

# RFC 9404 §4.1.2 and §4.2.1. `a` refers to a blob that the same call creates.
fox = {"data": [{"data:asText": "The quick brown fox jumped over the lazy dog."}]}
pieces = [{"data:asText": "How"}, {"blobId": "#b4", "length": 7, "offset": 3}, {"data:asText": "was t"},
          {"blobId": "#b4", "length": 1, "offset": 1}, {"data:asBase64": "YXQ/"}]
wrong = {"range": {"data": [{"blobId": "#b4", "offset": 40, "length": 6}]}, "base64": {"data": [{"data:asBase64": "!"}]},
         "both": {"data": [{"data:asText": "", "blobId": "#b4"}]}, "itself": {"data": [{"blobId": "#itself"}]},
         "many": {"data": [{"data:asText": ""}] * 65}}
made, joined, part = call(
    ("Blob/upload", {"create": {"a": {"data": pieces}, "b4": fox} | wrong}),
    ("Blob/get", {"ids": ["#a", "not-a-blob"], "properties": ["data:asText", "size"]}),
    ("Blob/get", {"ids": ["#b4"], "properties": ["data:asText", "digest:sha", "digest:sha-256", "size"], "offset": 4, "length": 9}))
assert (made["created"]["b4"]["size"], set(made["notCreated"])) == (45, set(wrong)), made
assert joined["list"] == [{"id": made["created"]["a"]["id"], "data:asText": "How quick was that?", "size": 19}], joined
assert joined["notFound"] == ["not-a-blob"]
assert part["list"] == [{"id": made["created"]["b4"]["id"], "data:asText": "quick bro", "size": 45,
                         "digest:sha": "QiRAPtfyX8K6tm1iOAtZ87Xj3Ww=",
                         "digest:sha-256": "gdg9INW7lwHK6OQ9u0dwDz2ZY/gubi0En0xlFpKt0OA="}], part

# RFC 9404 §4.2.2
create = {"b1": {"data": [{"data:asBase64": "VGhlIHF1aWNrIGJyb3duIGZveCBqdW1wZWQgb3ZlciB0aGUggYEgZG9nLg=="}]},
          "b2": {"data": [{"data:asText": "hello world"}], "type": "text/plain"}}
_, found = call(("Blob/upload", {"create": create}), ("Blob/get", {"ids": ["#b1", "#b2"], "offset": 20, "length": 100}))
assert [{name: value for name, value in one.items() if name != "id" and value is not None} for one in found["list"]] == [
    {"isTruncated": True, "isEncodingProblem": True, "data:asBase64": "anVtcGVkIG92ZXIgdGhlIIGBIGRvZy4=", "size": 43},
    {"isTruncated": True, "data:asText": "", "size": 11}], found

# Import a message from a blob that the same request uploads, then find the message by its blob id.
inbox = next(one["id"] for one in call(("Mailbox/get", {}))[0]["list"] if one["role"] == "inbox")
_, imported = call(("Blob/upload", {"create": {"m": {"data": [{"data:asText": "Subject: made\r\n\r\nHello.\r\n"}]}}}),
                   ("Email/import", {"emails": {"e": {"blobId": "#m", "mailboxIds": {inbox: True}}}}))
email = imported["created"]["e"]
found, unknown = call(("Blob/lookup", {"typeNames": ["Mailbox", "Thread", "Email"], "ids": [email["blobId"], "not-a-blob"]}),
                      ("Blob/lookup", {"typeNames": ["Identity"], "ids": []}))
assert [one["matchedIds"] for one in found["list"]] == [
    {"Mailbox": [inbox], "Thread": [email["threadId"]], "Email": [email["id"]]}, {"Mailbox": [], "Thread": [], "Email": []}], found
assert unknown["type"] == "unknownDataType"

# Push. The response to Core/echo shows that the server has handled the preceding request to enable push.
enable_push()
call(("Core/echo", {}))
deliver()
change = receive()
assert change["changed"] == {account: {"Email": call(("Email/get", {"ids": []}))[0]["state"]}}, change
socket.send(json.dumps({"@type": "WebSocketPushDisable"}))
call(("Core/echo", {}))
deliver()
socket.close()
socket = open_socket()
enable_push(pushState=change["pushState"])
missed = receive()
assert missed["@type"] == "StateChange" and missed["changed"] != change["changed"], missed
socket.close()
