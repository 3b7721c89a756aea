"""Stores something in every table, as users and administrators do. `cluster-tests/tests/fates` runs these steps.

The first argument is that of `jmap_users`, with `token`, `bodies` (their folder), `receiver` (a URL that accepts no
request), and the further ports `pop3s` and `submissions`. The other arguments name the steps.

The operations on one account are tested with ann, so give a new kind of data to her.
"""

import ctypes
import hmac
import json
import poplib
import random
import smtplib
import ssl
import subprocess
import sys
import tempfile
import time
from base64 import b32decode, encodebytes
from collections.abc import Callable
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

from dav_requests import DavUser, card, event, people
from jmap_users import SETUP, Object, User, deliver

NODE = SETUP["nodes"][0]
TLS = ssl.create_default_context(cafile=NODE["authority"])
ANN, BOB, CARL, DORA, BOSS = (f"{name}@example.test" for name in ("ann", "bob", "carl", "dora", "boss"))
OLGA = "olga@other.test"
RANDOM = random.Random(5321)
SCIM = "urn:ietf:params:scim:"
SCRIPT = 'if header :is "subject" "hello" { redirect "friend@far.test"; keep; }'
LOGO = {"image_base64": "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="}
GOOD = "meeting agenda minutes budget review draft thanks tomorrow project"
JUNK = "winner casino bonus cheap pills lottery prize claim jackpot"


def sterna(line: str, *more: str) -> Any:  # noqa: ANN401
    """Runs a command, and returns the JSON that it prints."""
    binary, configuration = SETUP["cli"]
    command = [binary, *line.split(), *more, "--json", "--config", configuration]
    printed = subprocess.run(command, input=SETUP["password"] + "\n", text=True, check=True, stdout=subprocess.PIPE).stdout
    return json.loads(printed or "null")


def http(method: str, path: str, body: object, token: str = "") -> tuple[int, Object]:
    connection = HTTPConnection("127.0.0.1", NODE["http"], timeout=180)
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
    connection.request(method, path, None if body is None else json.dumps(body), headers)
    response = connection.getresponse()
    lines = response.read().splitlines()
    connection.close()
    return response.status, json.loads(lines[-1]) if lines else {}


def api(method: str, path: str, body: object = None) -> Object:
    status, answer = http(method, "/v1" + path, body, SETUP["token"])
    assert status < 300, (method, path, answer)
    return answer


def wait_for(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.2)


class Provider:
    """The SCIM provider of example.test."""

    def __init__(self) -> None:
        self.token = api("POST", f"/accounts/{BOSS}/tokens", {"name": "provider", "mail_access": True})["token"]

    def send(self, method: str, path: str, body: object = None) -> tuple[int, Object]:
        return http(method, "/scim/v2/example.test" + path, body, self.token)

    def create(self, kind: str, **resource: object) -> str:
        status, created = self.send("POST", f"/{kind}s", {"schemas": [f"{SCIM}schemas:core:2.0:{kind}"], **resource})
        assert status == 201, created
        return created["id"]

    def patch(self, path: str, attribute: str, value: object) -> int:
        operations = [{"op": "replace", "path": attribute, "value": value}]
        return self.send("PATCH", path, {"schemas": [f"{SCIM}api:messages:2.0:PatchOp"], "Operations": operations})[0]


def message(subject: str, text: str = "Hello.", fields: str = "", sender: str = "someone@far.test") -> bytes:
    return f"From: {sender}\r\nSubject: {subject}\r\n{fields}\r\n{text}\r\n".encode()


def attachment(octets: int) -> bytes:
    """Returns a message that has this many octets after compression."""
    text = encodebytes(RANDOM.randbytes(octets)).decode().replace("\n", "\r\n")
    return message("file", text, "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n")


def send(sender: str, recipients: list[str], text: bytes) -> None:
    with smtplib.SMTP("127.0.0.1", NODE["mx"], "client.example", timeout=60) as smtp:
        smtp.sendmail(sender, recipients, text)


def imap(user: User, *lines: str | bytes) -> None:
    """Runs IMAP commands that must succeed."""
    client = user.imap()
    for line in lines:
        client.send(b"t " + (line.encode() if isinstance(line, str) else line) + b"\r\n")
        while not (response := client.readline()).startswith(b"t "):
            assert response, line[:80]
        assert response.startswith(b"t OK"), (line[:80], response)


def append(mailbox: str, messages: list[bytes]) -> bytes:
    return f"APPEND {mailbox}".encode() + b"".join(b" (\\Seen) {%d+}\r\n%s" % (len(one), one) for one in messages)


def create(user: User, kind: str, **properties: object) -> str:
    response = user.call(f"{kind}/set", create={"new": properties})
    assert response.get("created"), response
    return response["created"]["new"]["id"]


def put_script(owner: str, name: str) -> None:
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(SCRIPT)
        file.flush()
        sterna(f"sieve put {owner} {name} --activate", file.name)


def add_account(address: str) -> None:
    api("POST", "/accounts", {"address": address, "password": SETUP["password"]})


def add_member_as_owner() -> None:
    connection = HTTPConnection("127.0.0.1", NODE["http"], timeout=180)
    headers = {"Content-Type": "application/json"}
    connection.request("POST", "/v1/session", json.dumps({"login": ANN, "password": SETUP["password"]}), headers)
    response = connection.getresponse()
    headers |= {"Cookie": response.headers["Set-Cookie"].split(";")[0], "X-CSRF-Token": json.load(response)["csrf_token"]}
    connection.request("PATCH", "/v1/groups/team@example.test/members", json.dumps({"add": [BOB]}), headers)
    assert connection.getresponse().status == 200
    connection.close()


def directory() -> None:
    for domain in ("example.test", "other.test"):
        sterna(f"domain add {domain} --quota 1GB")
    sterna("domain add closed.test")
    sterna("domain delete closed.test")
    sterna("domain add-name alias.test example.test")
    sterna("domain add-key other.test next --algorithm ed25519")
    sterna("domain set example.test --personal-aliases 5 --display-name Example --company example")
    api("PUT", "/domains/example.test/logo", LOGO)
    sterna("domain set example.test", "--rule", "quarantine sender held.test", "--rule", "junk sender junk.test")
    sterna(f"settings set --default-domain example.test --postmaster {BOSS}")
    sterna("config set smtp.recipients 900")
    for address in (ANN, BOB, CARL, DORA, BOSS, OLGA):
        add_account(address)
    sterna(f"account role {BOSS} --whole-server --mail-access")
    sterna(f"account hold {CARL} --reason case")
    sterna(f"alias add info@example.test {ANN} {BOB}")
    with tempfile.NamedTemporaryFile("w") as file:
        file.write('aliases = { "away@example.test" = ["someone@far.test"] }')
        file.flush()
        sterna("apply --file", file.name)
    sterna(f"group add team@example.test --list --owner {ANN} --member {ANN} --member {BOB} --member member@far.test")
    sterna("group set team@example.test --senders anyone")
    add_member_as_owner()
    sterna("config set policy.device", f"[{{ networks = ['192.0.2.7'], account = '{DORA}' }}]")
    sterna(f"account set {DORA} --forward dora@far.test --keep-copy")
    for address in (ANN, BOB):
        api("POST", f"/accounts/{address}/personal-aliases", {"name": "shop", "days": 3000})
    for owner in (ANN, "example.test"):
        put_script(owner, "lists")
    # A renamed account, and one that can be undeleted.
    for name in ("maiden", "gone"):
        add_account(f"{name}@other.test")
    sterna(f"group add club@other.test --owner {OLGA} --member gone@other.test --member maiden@other.test")
    # Only a relay domain records the addresses that they leave.
    sterna("domain set other.test --relay-to 127.0.0.1:1")
    sterna("account rename maiden@other.test married@example.test")
    sterna("account delete gone@other.test --yes")
    sterna("domain set other.test --no-relay")


def provisioning() -> None:
    provider = Provider()
    ann = provider.create("User", userName=ANN, externalId="1")
    others = [provider.create("User", userName=f"user{number}@example.test") for number in range(7)]
    provider.create("Group", displayName="staff@example.test", members=[{"value": user} for user in (ann, others[6])])
    assert provider.patch(f"/Users/{others[6]}", "userName", "renamed@example.test") == 200
    # The sixth suspension within an hour is held back.
    assert [provider.patch(f"/Users/{user}", "active", False) for user in others[:6]] == [200] * 5 + [429]


def mailboxes() -> None:
    ann = User(ANN)

    def examples(words: str, count: int, fields: str) -> list[bytes]:
        texts = (" ".join(RANDOM.choices(words.split(), k=30)) for _ in range(count))
        senders = (f"x@d{number % 40}.test" for number in range(count))
        return [message("Re: note", text, fields, sender) for text, sender in zip(texts, senders, strict=True)]

    document = message("document", "{\\rtf1 Minutes}", "Content-Type: application/rtf\r\nContent-Disposition: attachment\r\n")
    # Enough for a model of the spam filter, a part of the search index, a range of flags, and a long Thread.
    inbox = [document, *examples(GOOD, 220, ""), *examples(GOOD, 40, "References: <first@far.test>\r\n")]
    imap(ann, append("INBOX", inbox), append("Junk", examples(JUNK, 51, "")))
    imap(ann, "CREATE Work", "SUBSCRIBE Work", "CREATE Old", 'SETMETADATA Work (/private/comment "Mine")')
    imap(ann, 'SETMETADATA "" (/private/comment "Mine")', "SELECT INBOX", "STORE 11:150 +FLAGS.SILENT (\\Flagged $Work)")
    imap(ann, 'SETMETADATA "" (/private/vendor/sterna/webmail/undoseconds "5")')
    imap(ann, "STORE 2 -FLAGS (\\Seen)", "COPY 1:4 Work", "COPY 5 Old", "DELETE Old")
    imap(ann, "STORE 6 +FLAGS (\\Deleted)", "EXPUNGE")
    until = " ".join(f"$snooze-{field}" for field in ("year-2999", "month-01", "day-01", "hour-08", "minute-00"))
    imap(ann, "CREATE Snoozed (USE (\\Snoozed))", append("Snoozed", [message("snoozed")]))
    imap(ann, "SELECT Snoozed", f"STORE 1 +FLAGS ({until})", "SELECT INBOX")
    with tempfile.NamedTemporaryFile(suffix=".eml") as file:
        file.write(message("imported"))
        file.flush()
        sterna(f"import mbox {ANN} --into Work", file.name)
    sterna(f"spam allow {ANN} partner.test")
    sterna(f"spam forget --yes {DORA}")
    # The models of a domain need two such accounts.
    imap(User(BOB), append("INBOX", examples(GOOD, 200, "")), append("Junk", examples(JUNK, 51, "")))
    imap(User(BOB), "CREATE Plans", append("Plans", [message("plan")]))
    for address in (ANN, BOB):
        sterna(f"spam learn {address}")
    imap(ann, "MOVE 6 Junk")
    pop = poplib.POP3_SSL("localhost", NODE["pop3s"], timeout=60, context=TLS)
    pop.user(ANN)
    pop.pass_(SETUP["password"])
    pop.quit()


def query_emails(user: User, **arguments: object) -> None:
    """Repeats Email/query while the mail is being indexed, which can outlast a request on a busy machine."""

    def is_answered() -> bool:
        error = user.error("Email/query", **arguments)
        assert error in (None, "serverUnavailable"), error
        return error is None

    wait_for("the index of Emails", is_answered)


def large_mailboxes() -> None:
    """Makes a checkpoint, an Email with more copies than its record lists, and an insert of several transactions."""
    carl = User(CARL)
    imap(carl, append("INBOX", [message("copied")]), "SELECT INBOX", *["COPY 1:* INBOX"] * 11, "COPY 1:2001 Archive")
    query_emails(carl, limit=1)
    imap(User(DORA), "RENAME INBOX Former")


def jmap() -> None:
    ann = User(ANN)
    assert ann.http(f"/jmap/upload/{ann.id}/", b"a file")[0] < 300
    identity = create(ann, "Identity", email=ANN, textSignature="Ann")
    drafts = ann.call("Mailbox/query", filter={"role": "drafts"})["ids"][0]
    email = create(ann, "Email", **{"mailboxIds": {drafts: True}, "from": [{"email": ANN}], "to": [{"email": "friend@far.test"}]})
    for _ in range(2):
        create(ann, "EmailSubmission", identityId=identity, emailId=email)
    envelope = {"mailFrom": {"email": ANN, "parameters": {"HOLDFOR": "86400"}}, "rcptTo": [{"email": "friend@far.test"}]}
    create(ann, "EmailSubmission", identityId=identity, emailId=email, envelope=envelope)
    for kind in ("Mailbox", "Identity", "Email", "Quota"):
        ann.call(f"{kind}/get", ids=[])


def delivery() -> None:
    sterna(f"webhook add {SETUP['receiver']} --domain example.test")
    # The second message of a day is counted in other tables than the first.
    for _ in range(2):
        send("someone@far.test", [ANN, OLGA, DORA, "team@example.test"], message("hello"))
    send("someone@held.test", [ANN], message("held", sender="someone@held.test"))
    send("someone@junk.test", ["away@example.test"], message("junk", sender="someone@junk.test"))
    send("someone@phish.test", [ANN], message("recalled", sender="someone@phish.test"))
    with smtplib.SMTP_SSL("localhost", NODE["submissions"], "client.example", timeout=60, context=TLS) as smtp:
        smtp.login(ANN, SETUP["password"])
        smtp.sendmail(ANN, ["friend@far.test"], message("sent", fields="To: friend@far.test\r\n", sender=ANN))
    wait_for("the trace", lambda: api("GET", "/trace?sender=phish.test&outcome=delivered")["items"])
    sterna(f"account share {OLGA} --with {BOB}")
    imap(User(BOB), "SELECT INBOX", f'COPY 1 "Other Users/{OLGA}/INBOX"')
    sterna(f"search find --account {ANN} --sender phish.test")
    sterna("recall --sender phish.test --since 1d")
    sterna("domain set example.test --quarantine-digest request")
    [held] = api("GET", f"/accounts/{ANN}/quarantine")["items"]
    api("POST", f"/accounts/{ANN}/quarantine/{held['id']}/request", {})
    # A digest would change the mailboxes in the middle of an operation.
    sterna("domain set example.test --quarantine-digest off")
    dmarc = "<feedback><report_metadata></report_metadata><policy_published><domain>example.test</domain></policy_published>"
    dmarc += "<record><row><source_ip>192.0.2.1</source_ip><count>1</count></row></record></feedback>"
    tls = Path(__file__).parents[2] / "gateway/delivery/tests/data/tls-report.json"
    for report in (dmarc, tls.read_text().replace("\n", "\r\n")):
        send("someone@far.test", ["sterna-reports@example.test"], message("report", report))


def dav(address: str) -> DavUser:
    return DavUser(NODE["http"], address, SETUP["password"])


def change_calendars(owner: str, attendee: str, name: str) -> None:
    """Stores, overwrites and deletes objects and calendars whose names begin with `name`. Cancels one of two meetings."""
    user = dav(owner)
    user.send("PUT", f"{user.contacts}contacts/{name}.vcf", card(name, "Friend"))
    path = f"{user.calendars}calendar/{name}"
    for title in ("Breakfast", "Lunch"):
        user.send("PUT", f"{path}.ics", event(name, f"SUMMARY:{title}"))
    # The copies of a meeting share so long a line.
    agenda = "DESCRIPTION:" + "agenda " * 1_300
    for ending in ("-held", "-cancelled"):
        user.send("PUT", f"{path}{ending}.ics", event(name + ending, agenda, *people(owner, attendee)))
    user.send("DELETE", f"{path}-cancelled.ics")
    for ending in ("", "-old"):
        user.send("MKCALENDAR", f"{user.calendars}{name}{ending}/")
    user.send("DELETE", f"{user.calendars}{name}-old/")


def calendars() -> None:
    change_calendars(ANN, BOB, "work")
    change_calendars(BOB, ANN, "plans")
    invitation = event("mailed", *people(OLGA, ANN), method="REQUEST")
    fields = f"To: {ANN}\r\nContent-Type: text/calendar; method=REQUEST\r\n"
    with smtplib.SMTP_SSL("localhost", NODE["submissions"], "client.example", timeout=60, context=TLS) as smtp:
        smtp.login(OLGA, SETUP["password"])
        smtp.sendmail(OLGA, [ANN], message("invitation", invitation, fields, OLGA))
    ann = dav(ANN)
    # The first reader numbers the changes of the company's address book.
    ann.members(ann.contacts + "directory/")
    wait_for("the invitation", lambda: "UID:mailed" in ann.send("GET", f"{ann.calendars}calendar/"))


def exchange(one: Path, other: Path) -> None:
    """Swaps two names atomically, so that the server never finds one of them missing."""
    at_fdcwd, rename_exchange = -100, 2
    assert ctypes.CDLL(None).renameat2(at_fdcwd, bytes(one), at_fdcwd, bytes(other), rename_exchange) == 0


def bodies() -> None:
    """Stores a body in several parts, and one while the storage of bodies is unavailable."""
    deliver(BOB, attachment(1_200_000))
    folder = Path(SETUP["bodies"]) / "bodies"
    file = folder.with_name("aside")
    file.touch()
    exchange(folder, file)
    deliver(BOB, attachment(300_000))
    exchange(folder, file)
    file.unlink()


def checks() -> None:
    api("POST", "/checks/runs")
    subjects = api("GET", "/checks/last/findings?attention=true")["items"]
    finding = next(finding for subject in subjects for finding in subject["findings"] if finding.get("id"))
    api("POST", "/checks/accepted", {name: finding[name] for name in ("id", "subject", "check")})
    sterna("account list --sort storage")


def shares() -> None:
    ann = User(ANN)
    bob = User(BOB)
    for owner, mailbox, user in ((ann, "Work", bob), (bob, "Plans", ann)):
        imap(owner, *(f"SETACL {mailbox} {grantee} lrs" for grantee in (user.address, "team@example.test", "anyone")))
        shared = f'"Other Users/{owner.address}/{mailbox}"'
        query_emails(user, accountId=owner.id)
        imap(user, f"SELECT {shared}", "STORE 1 +FLAGS (\\Seen)", "STORE 1 -FLAGS (\\Seen)", f"UNSUBSCRIBE {shared}")
        query_emails(user, accountId=owner.id)
        sterna(f"calendar share {owner.address} {mailbox.lower()} --with {user.address}")
        guest = dav(user.address)
        guest.colour(guest.shared_calendar(), "#FF0000FF")


def push(user: User, method: str, **arguments: object) -> Object:
    return user.request([(f"PushSubscription/{method}", arguments)])["methodResponses"][0][1]


def log_in_with_second_factor() -> None:
    path = f"/accounts/{ANN}/second-factor"
    secret = api("POST", path)["secret"].replace(" ", "")
    key = b32decode(secret + "=" * (-len(secret) % 8), casefold=True)
    # RFC 6238
    digest = hmac.digest(key, int(time.time() // 30).to_bytes(8, "big"), "sha1")
    number = int.from_bytes(digest[digest[-1] & 15 :][:4], "big") & 0x7FFFFFFF
    code = api("PUT", path, {"code": f"{number % 10**6:06}"})["recovery_codes"][0]
    status, answer = http("POST", "/v1/session", {"login": ANN, "password": SETUP["password"], "code": code})
    assert status == 201, answer


def access() -> None:
    """Gives ann all that a rename, a deletion or a restore may take away. It can be repeated."""
    http("DELETE", f"/v1/accounts/{ANN}/second-factor", None, SETUP["token"])
    sterna(f"group add-member team@example.test {ANN}")
    sterna(f"account role {ANN} --domains example.test --mail-access")
    shares()
    log_in_with_second_factor()
    sterna(f"account token {ANN} --add script --read-only")
    # A new second factor revokes all subscriptions, so hers is made afterwards, and needs an app password.
    phone = User(ANN, sterna(f"account app-password {ANN} --add phone")["password"])
    for user in (phone, User(BOB)):
        assert push(user, "set", create={"new": {"deviceClientId": "phone", "url": SETUP["receiver"]}})["created"]
    sterna(f"account password {ANN} --link")
    sterna(f"account login-link {ANN}")
    recovery = f"/accounts/{ANN}/recovery-address"
    if not api("GET", recovery)["address"]:
        # The address does not exist, so no mail is queued. Each address gets only a few codes.
        api("POST", recovery, {"address": f"home{time.time_ns()}@other.test"})


def hand_over() -> None:
    """Sends mail through a standby, with a recipient in another domain, and one short enough to be packed."""
    send("someone@far.test", [BOB, OLGA], attachment(300_000))
    send("someone@far.test", [BOB], message("packed"))


def gap() -> None:
    """Changes each table that a merge applies or reports, in a primary region whose standby is down."""
    send("someone@far.test", [BOB], message("gap"))
    send("someone@held.test", [BOB], message("held", sender="someone@held.test"))
    change_calendars(BOB, CARL, "gap")
    bob = dav(BOB)
    bob.colour(bob.shared_calendar(), "#0000FFFF")
    provider = Provider()
    ids = {user["userName"]: user["id"] for user in provider.send("GET", "/Users")[1]["Resources"]}
    [group] = provider.send("GET", "/Groups")[1]["Resources"]
    assert provider.patch(f"/Groups/{group['id']}", "members", []) < 300
    assert provider.patch(f"/Users/{ids['user5@example.test']}", "active", True) == 200
    assert provider.send("DELETE", f"/Users/{ids['user0@example.test']}")[0] == 204
    for owner in (BOB, "other.test"):
        put_script(owner, "gap")
    api("PUT", "/domains/other.test/logo", LOGO)
    imap(User(BOB), 'SETMETADATA Plans (/private/comment "Gap")')
    phone = User(BOB)
    assert push(phone, "set", destroy=[subscription["id"] for subscription in push(phone, "get")["list"]])["destroyed"]
    for line in (
        f"account second-factor {ANN} --remove",
        f"account login-link {ANN}",
        f"account sessions {ANN} --end-all",
        f"account password {ANN} --generate --revoke-all",
        f"account role {ANN} --none",
        f"account share {ANN} --with {BOB} --mailbox Work --remove",
        f"account hold {BOB} --reason gap",
        f"account delete {DORA} --yes",
        "alias delete info@example.test",
        f"group delete-member team@example.test {BOB}",
        "group delete --yes club@other.test",
        "domain set other.test --no-external-forwarding",
        "domain add-name gap.test other.test",
        f"settings set --postmaster {BOB}",
        "config set smtp.recipients 800",
        f"spam block {BOB} gap.test",
        f"webhook delete --yes {api('GET', '/webhooks')['items'][0]['id']}",
    ):
        sterna(line)


def delete_all() -> None:
    # Only the gap gives bob a hold.
    for address in (BOB, CARL):
        http("DELETE", f"/v1/accounts/{address}/hold", None, SETUP["token"])
    for domain in ("example.test", "other.test"):
        sterna(f"domain delete {domain} --with-accounts --yes")
    for domain in ("example.test", "other.test", "closed.test"):
        sterna(f"domain purge {domain} --yes")


if __name__ == "__main__":
    for step in sys.argv[2:]:
        globals()[step]()
