"""A push service on loopback and a JMAP client that subscribes to it. The package `http-ece` decrypts the messages.

Arguments: step, login, password, port of the push service, its certificate and key, then the ports HTTP:MX:IMAP of each
node. The name push.test resolves to 127.0.0.1.
"""

import http.server
import imaplib
import json
import queue
import smtplib
import ssl
import sys
import threading
import time
import urllib.request
from base64 import b64encode, urlsafe_b64decode, urlsafe_b64encode

import http_ece
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

step, login, password, port, certificate, key, *nodes = sys.argv[1:]
nodes = [[int(one) for one in node.split(":")] for node in nodes]
PRIVATE_KEY, SECRET = ec.derive_private_key(8291, ec.SECP256R1()), b"sixteen octets.."
PUBLIC_KEY = PRIVATE_KEY.public_key().public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
KEYS = {"p256dh": urlsafe_b64encode(PUBLIC_KEY).decode(), "auth": urlsafe_b64encode(SECRET).decode()}
received = {path: queue.Queue() for path in ("/mail", "/flags", "/unverified", "/moved", "/revoked", "/webmail")}
statuses = {"/moved": 307}
signers: set[str] = set()
tokens: set[str] = set()
# The urgency and the topic of each message, by path.
headers_of: dict[str, list[tuple[str | None, str | None]]] = {path: [] for path in received}


class PushService(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        assert int(self.headers["TTL"]) > 0 and self.headers["Content-Type"] == "application/json"
        signers.add(verified_key(self.headers["Authorization"]))
        tokens.add(self.headers["Authorization"])
        headers_of[self.path].append((self.headers["Urgency"], self.headers["Topic"]))
        if self.path == "/mail":
            assert self.headers["Content-Encoding"] == "aes128gcm"
            body = http_ece.decrypt(body, private_key=PRIVATE_KEY, auth_secret=SECRET)
        self.send_response(statuses.pop(self.path, 201))
        self.send_header("Location", "/unverified")
        self.end_headers()
        received[self.path].put(json.loads(body))


def fetch(path: str, body: bytes | None, node: int, secret: str) -> dict:
    headers = {"Authorization": "Basic " + b64encode(f"{login}:{secret}".encode()).decode(), "Content-Type": "application/json"}
    request = urllib.request.Request(f"http://127.0.0.1:{nodes[node][0]}/jmap/{path}", body, headers)
    return json.load(urllib.request.urlopen(request, timeout=60))


def verified_key(authorization: str) -> str:
    """Verifies the token of a request (RFC 8292), and returns the key that has signed it."""

    def decoded(text: str) -> bytes:
        return urlsafe_b64decode(text + "==")

    token, signer = authorization.removeprefix("vapid t=").split(", k=")
    header, claims, signature = (decoded(part) for part in token.split("."))
    halves = encode_dss_signature(int.from_bytes(signature[:32], "big"), int.from_bytes(signature[32:], "big"))
    public_key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), decoded(signer))
    public_key.verify(halves, token.rpartition(".")[0].encode(), ec.ECDSA(SHA256()))
    claimed = json.loads(claims)
    assert json.loads(header)["alg"] == "ES256" and claimed["aud"] == f"https://push.test:{port}", claimed
    assert 0 < claimed["exp"] - time.time() <= 24 * 3600 and claimed["sub"].startswith("https://"), claimed
    return signer


def call(method, arguments, node=0, secret=password):
    body = json.dumps({"using": ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"], "methodCalls": [[method, arguments, "c"]]})
    return fetch("api", body.encode(), node, secret)["methodResponses"][0][1]


def create(url, secret=password, **more):
    return call("PushSubscription/set", {"create": {"new": {"deviceClientId": "phone", "url": url} | more}}, secret=secret)


def subscribe(path, **more):
    """Creates a subscription. Returns its id and the verification code that the push service has received."""
    made = create(f"https://push.test:{port}{path}", **more)["created"]["new"]
    assert all((name in made) != (name in more) for name in ("keys", "types")), made
    message = received[path].get(timeout=60)
    assert (message["@type"], message["pushSubscriptionId"]) == ("PushVerification", made["id"]), message
    return made["id"], message["verificationCode"]


def verify(id, code, **options):
    return call("PushSubscription/set", {"update": {id: {"verificationCode": code}}}, node=1, **options)


def listed(**options):
    return {one["id"]: one for one in call("PushSubscription/get", {"ids": None}, **options)["list"]}


def change(path):
    [(account, states)] = received[path].get(timeout=60)["changed"].items()
    return account, states


def deliver(node):
    with smtplib.SMTP("127.0.0.1", nodes[node][1]) as server:
        server.sendmail("someone@elsewhere.test", [login], "Subject: new\r\n\r\nHello.\r\n")


def subscribe_and_revoke():
    """Subscribes with an app password, checks that this login sees no other subscriptions, and deletes the password."""
    browser, headers = urllib.request.build_opener(urllib.request.HTTPCookieProcessor), {"Content-Type": "application/json"}

    def api(method, path, body=None):
        url = f"http://127.0.0.1:{nodes[0][0]}/v1{path}"
        return json.load(browser.open(urllib.request.Request(url, json.dumps(body).encode(), headers, method=method), timeout=60))

    headers["X-CSRF-Token"] = api("POST", "/session", {"login": login, "password": password})["csrf_token"]
    made = api("POST", f"/accounts/{login}/app-passwords", {"name": "Phone", "password": password})
    id, code = subscribe("/revoked", secret=made["password"])
    assert list(listed(secret=made["password"])) == [id] and id not in listed()
    assert verify(id, code)["notUpdated"][id]["type"] == "notFound"
    assert verify(id, code, secret=made["password"])["updated"] == {id: None}
    api("DELETE", f"/accounts/{login}/app-passwords/{made['id']}")


def refused():
    """By default the server refuses a push URL on loopback, whether it is given by address or by name."""
    for host in ("127.0.0.1", "push.test"):
        error = create(f"https://{host}:{port}/mail")["notCreated"]["new"]
        assert error["properties"] == ["url"] and "no public address" in error["description"], error
    assert not listed()


def first():
    assert create(f"http://push.test:{port}/mail")["notCreated"]["new"]["properties"] == ["url"]
    unverified, _ = subscribe("/unverified")
    subscribe("/moved")
    mail, code = subscribe("/mail", keys=KEYS, types=["EmailDelivery"])
    assert call("PushSubscription/set", {"update": {unverified: listed()[unverified]}})["updated"] == {unverified: None}
    assert verify(mail, "guess")["notUpdated"][mail]["type"] == "invalidProperties"
    assert verify(mail, code)["updated"] == {mail: None}
    assert (listed()[mail]["verificationCode"], listed()[unverified]["verificationCode"]) == (code, None)
    assert call("PushSubscription/get", {"properties": ["url"]})["type"] == "forbidden"
    subscribe_and_revoke()

    # Each message causes one push, whichever node accepts it. A duplicate push would be read in place of the next
    # message's push, and fail the assertion.
    for node in range(len(nodes)):
        deliver(node)
        assert change("/mail")[1] == {"EmailDelivery": str(node + 1)}

    # A flag change alters the state of Email, but not that of EmailDelivery. The push service answers 410, so the
    # server must delete this subscription.
    flags, code = subscribe("/flags")
    verify(flags, code)
    statuses["/flags"] = 410
    with imaplib.IMAP4("127.0.0.1", nodes[2][2]) as imap:
        imap.starttls()
        imap.login(login, password)
        imap.select()
        imap.store("1", "+FLAGS", "\\Seen")
    account, states = change("/flags")
    assert sorted(states) == ["Email", "Mailbox"], states
    assert states["Email"] == call("Email/get", {"accountId": account, "ids": []})["state"]
    deadline = time.monotonic() + 60
    while flags in listed():
        assert time.monotonic() < deadline
        time.sleep(0.1)
    assert call("PushSubscription/set", {"destroy": [unverified]})["destroyed"] == [unverified]

    # Each node sends the same token again, as Apple asks.
    assert len(tokens) <= len(nodes), tokens

    # All nodes announce the key that has signed the messages.
    for node in range(len(nodes)):
        capabilities = fetch("session", None, node, password)["capabilities"]
        assert signers == {capabilities["urn:ietf:params:jmap:webpush-vapid"]["applicationServerKey"]}


def later():
    """Expects the push for a message that arrived while the push service was down. The node that sent the
    earlier pushes had already stopped by then."""
    assert change("/mail")[1] == {"EmailDelivery": "4"}


def subscribe_as_webmail() -> None:
    browser, headers = urllib.request.build_opener(urllib.request.HTTPCookieProcessor), {"Content-Type": "application/json"}

    def post(path: str, body: object) -> dict:
        return json.load(browser.open(urllib.request.Request(f"http://127.0.0.1:{nodes[0][0]}{path}", json.dumps(body).encode(), headers)))

    def set_subscription(**arguments: object) -> None:
        post("/jmap/api", {"using": ["urn:ietf:params:jmap:core"], "methodCalls": [["PushSubscription/set", arguments, "c"]]})

    headers["X-CSRF-Token"] = post("/v1/session", {"login": login, "password": password, "mail_only": True})["csrf_token"]
    set_subscription(create={"new": {"deviceClientId": "browser", "url": f"https://push.test:{port}/webmail", "types": ["EmailDelivery"]}})
    message = received["/webmail"].get(timeout=60)
    set_subscription(update={message["pushSubscriptionId"]: {"verificationCode": message["verificationCode"]}})


def webmail() -> None:
    """The webmail gets a push only for unread mail that arrives in the inbox, or returns there."""
    subscribe_as_webmail()
    # This later subscription gets each change after the webmail, so its push shows that the webmail has got none.
    other, code = subscribe("/flags", types=["Email", "EmailDelivery"])
    call("PushSubscription/set", {"update": {other: {"verificationCode": code}}})
    text = b"Subject: own\r\n\r\nHello.\r\n"
    with imaplib.IMAP4("127.0.0.1", nodes[0][2]) as imap:
        imap.starttls()
        imap.login(login, password)
        for folder, flags in [("Drafts", "\\Draft"), ("Sent", "\\Seen"), ("Junk", ""), ("INBOX", "\\Seen")]:
            imap.append(folder, f"({flags})", "", text)
            assert "EmailDelivery" in change("/flags")[1]
        imap.select("Junk")
        imap.uid("MOVE", "1", "INBOX")
        assert list(change("/flags")[1]) == ["Email"]
        assert len(headers_of["/webmail"]) == 1, headers_of
        assert [urgency for urgency, _ in headers_of["/flags"]] == [None, "high", "high", "high", "high", None], headers_of
        assert len({topic for _, topic in headers_of["/flags"][1:]}) == 2, "a push must not replace one with other types"
        call("PushSubscription/set", {"destroy": [other]})

        deliver(0)
        assert list(change("/webmail")[1]) == ["EmailDelivery"]
        assert imap.xatom("CREATE", "Snoozed", "(USE (\\Snoozed))")[0] == "OK"
        fields = ("year-2020", "month-01", "day-01", "hour-00", "minute-00")
        imap.append("Snoozed", "(\\Seen " + " ".join(f"$snooze-{field}" for field in fields) + ")", "", text)
        assert list(change("/webmail")[1]) == ["EmailDelivery"]
    [(urgency, topic)] = set(headers_of["/webmail"][1:])
    assert (urgency, len(topic or "")) == ("high", 32), headers_of


service = http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), PushService)
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(certificate, key)
service.socket = context.wrap_socket(service.socket, server_side=True)
threading.Thread(target=service.serve_forever, daemon=True).start()
{"refused": refused, "first": first, "later": later, "webmail": webmail}[step]()
assert all(messages.empty() for messages in received.values()), {path: list(one.queue) for path, one in received.items()}
