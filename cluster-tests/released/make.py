"""Creates a sample of stored data, as the README of this folder describes it.

    make.py STERNA FOLDER

STERNA is the binary of the version to keep, FOLDER the new folder. Needs libfaketime, and takes a few minutes.
"""
import base64
import contextlib
import hmac
import imaplib
import json
import os
import pathlib
import random
import smtplib
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

HERE = pathlib.Path(__file__).parent
sys.path.append(str(HERE.resolve().parent / "clients"))

from dav_requests import DavUser, card, event, people

PASSWORD = "correct horse battery"
ANN, BOB = "ann@example.org", "bob@example.org"
LOGO = "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="
IMAP, MX, SUBMISSIONS, HTTP = 2143, 2525, 2465, 28425

CONFIGURATION = f"""\
[server]
host_name = "mail.example.org"
data = "data"
[smtp]
mx = ["127.0.0.1:{MX}"]
submission = ["127.0.0.1:2587"]
submissions = ["127.0.0.1:{SUBMISSIONS}"]
lmtp = ["127.0.0.1:2424"]
[imap]
imap = ["127.0.0.1:{IMAP}"]
imaps = ["127.0.0.1:2993"]
[pop3]
pop3 = ["127.0.0.1:2110"]
pop3s = ["127.0.0.1:2995"]
[http]
listen = ["127.0.0.1:{HTTP}"]
[dns]
servers = ["127.0.0.1:9"]
[login]
trusted_networks = ["127.0.0.1"]
[webhooks]
domain_private_networks = ["127.0.0.1"]
[log]
level = "info,sterna=debug"
"""
# Recovery addresses and calendars need it. The sample is stored without it.
PUBLIC = '[public]\nhttps = ["127.0.0.1:28443"]\ndav = true\n'
# So do backups.
BACKUP = '[backup]\nstore = "folder"\nfolder = "backup"\ninterval_seconds = 0\n'
# So does the move of a domain.
IMPORT = '[import]\nprivate_networks = ["127.0.0.1"]\n'
BODIES = "[bodies]\nstaging_octets = 65536\nsegment_age_seconds = 1\n"
CLUSTER = """\
folder = "bodies"
[metadata]
engine = "raft"
[cluster]
listen = ["127.0.0.1:28426"]
address = "127.0.0.1:28426"
"""


def message(number, octets):
    """A message whose text depends on the number only."""
    words = random.Random(number)
    text = "".join(words.choice("abcdefghijklmnopqrstuvwxyz     ") for _ in range(octets))
    lines = "\r\n".join(text[at : at + 70] for at in range(0, len(text), 70))
    return f"From: {BOB}\r\nTo: {ANN}\r\nSubject: number {number}\r\n\r\n{lines}\r\n".encode()


def wait_for(what, condition):
    for _ in range(3000):
        if condition():
            return
        time.sleep(0.1)
    sys.exit(f"timed out waiting for {what}")


def is_ready():
    try:
        return urllib.request.urlopen(f"http://127.0.0.1:{HTTP}/health/ready", timeout=5).status == 200
    except OSError:
        return False


def entries(command):
    return json.loads(command("queue", "list", "--json").stdout)


@contextlib.contextmanager
def serving(sterna: str, folder: pathlib.Path, **variables: str) -> Iterator[None]:
    """Runs the server with further environment variables. Its output replaces the file `log`."""
    with (folder / "log").open("w") as output:
        arguments = [sterna, "serve", "--config", "sterna.toml"]
        server = subprocess.Popen(arguments, cwd=folder, env=os.environ | variables, stdout=output, stderr=output)
    try:
        wait_for("the server", is_ready)
        yield
    finally:
        server.terminate()
        server.wait()


def recover_with_wrong_clock(sterna: str, folder: pathlib.Path, command: Callable[..., object]) -> None:
    """Records a data loss on an empty single server, and dates a backup ahead, so that the next one begins an era."""
    library = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
    if library is None:
        sys.exit("install the package faketime")
    # The first start sets the store clock.
    with serving(sterna, folder):
        pass
    with serving(sterna, folder, LD_PRELOAD=str(library), FAKETIME="+1h", FAKETIME_DONT_FAKE_MONOTONIC="1"):
        command("backup", "run")
    command("restored")


def fill(command):
    """Creates domains, accounts and an alias, and delivers messages."""
    for domain in ("example.org", "example.net"):
        command("domain", "add", domain)
    for account in (ANN, BOB):
        command("account", "add", account, "--password-stdin", text=PASSWORD + "\n")
    command("alias", "add", "info@example.net", ANN, BOB)
    command("account", "role", BOB, "--domains", "example.net")
    command("account", "token", BOB, "--add", "sample", "--read-only")
    command("account", "share", BOB, "--with", ANN, "--read-only")
    relay = ("domain", "add", "relay.example", "--relay-to", "mail.relay.example", "--any-recipient")
    wait_for("the newest data format", lambda: command(*relay, check=False).returncode == 0)
    command("account", "hold", BOB, "--reason", "sample")
    command("group", "add", "team@example.org", "--owner", ANN)
    command("group", "add-member", "team@example.org", ANN, "someone@example.com")
    command("domain", "set", "example.net", "--subdomains")
    for account in ("moved@example.net", "deleted@example.net"):
        command("account", "add", account, "--link")
        with smtplib.SMTP("127.0.0.1", MX) as mx:
            mx.sendmail("someone@example.com", [account], message(36, 60))
    command("account", "rename", "moved@example.net", "moved@example.org")
    command("account", "share", "moved@example.org", "--with", "team@example.org", "--read-only")
    command("account", "password", "moved@example.org", "--link")
    command("account", "password", "deleted@example.net", "--generate", "--revoke-all")
    command("spam", "allow", "deleted@example.net", "partner.example")
    command("account", "delete", "deleted@example.net", "--yes")
    for start in (100, 230):
        with smtplib.SMTP("127.0.0.1", MX) as mx:
            for number in range(start, start + 130):
                mx.sendmail("someone@example.com", [BOB], message(number, 60))
        # Each batch of messages, and the mail after them, gets a domain key of its own.
        command("cluster", "key", "rotate")
    indexes = lambda: json.loads(command("search", "status", BOB, "--json").stdout)
    wait_for("the search index", lambda: any(mailbox["indexed"] for mailbox in indexes()["items"]))
    with smtplib.SMTP("127.0.0.1", MX) as mx:
        for number in range(30):
            mx.sendmail("someone@example.com", [ANN], message(number, 100 * (number + 1)))
        mx.sendmail("someone@example.com", ["info@example.net"], message(30, 200))
        # Longer than `staging_octets`: each gets an object of its own.
        for number in (31, 32):
            mx.sendmail("someone@example.com", [ANN], message(number, 70_000))
    command("alias", "add", "away@example.org", "someone@elsewhere.example")
    unverified = ssl._create_unverified_context()
    with smtplib.SMTP_SSL("127.0.0.1", SUBMISSIONS, context=unverified) as submission:
        submission.login(BOB, PASSWORD)
        # Scheduled mail records that both recipients lead to one target.
        submission.sendmail(BOB, ["someone@elsewhere.example", "away@example.org"], message(33, 300), ["HOLDFOR=1"])
        submission.sendmail(BOB, ["someone@elsewhere.example"], message(34, 70_000))
    # Nothing refers to the object of the long one any more: garbage collection will delete it later.
    command("queue", "cancel", "--yes", max(entries(command), key=lambda entry: entry["size_octets"])["id"])


def sort():
    """Changes flags and folders, and deletes messages."""
    client = imaplib.IMAP4("127.0.0.1", IMAP)
    client.login(ANN, PASSWORD)
    client.create("Projects")
    client.create("Projects/2026")
    client.select("INBOX")
    wait_for("all messages", lambda: client.uid("SEARCH", "ALL")[1][0].split()[-1] == b"33")
    client.uid("STORE", "1:5", "+FLAGS", r"(\Seen \Flagged $Work)")
    client.uid("COPY", "6:9", "Projects/2026")
    client.uid("MOVE", "10:12", "Projects")
    client.uid("STORE", "20:22,32", "+FLAGS", r"(\Deleted)")
    client.expunge()
    client.append("Drafts", r"(\Draft)", None, message(35, 400))
    client.logout()
    client = imaplib.IMAP4("127.0.0.1", IMAP)
    client.login(BOB, PASSWORD)
    client.select("INBOX")
    # So many neighbours get their flags as one range. One of them then changes again.
    client.uid("STORE", "11:210", "+FLAGS.SILENT", r"(\Seen $Work)")
    client.uid("STORE", "100", "-FLAGS", r"(\Seen)")
    client.logout()


def jmap(method, owner=ANN, **arguments):
    """Makes one call as Ann in the account of `owner`, and returns its result."""
    headers = {"Authorization": "Basic " + base64.b64encode(f"{ANN}:{PASSWORD}".encode()).decode()}
    headers["Content-Type"] = "application/json"
    fetch = lambda url, body=None: json.load(urllib.request.urlopen(urllib.request.Request(url, body, headers)))
    session = fetch(f"http://127.0.0.1:{HTTP}/.well-known/jmap")
    arguments["accountId"] = next(key for key, account in session["accounts"].items() if account["name"] == owner)
    request = {"using": list(session["capabilities"]), "methodCalls": [[method, arguments, "0"]]}
    url = f"http://127.0.0.1:{HTTP}" + urllib.parse.urlsplit(session["apiUrl"]).path
    name, result, _ = fetch(url, json.dumps(request).encode())["methodResponses"][0]
    if name == "error" or result.get("notCreated") or result.get("notUpdated"):
        sys.exit(f"{method}: {result}")
    return result


def submit():
    """Stores an identity, an unsent draft, and two submissions, one of them cancelled."""
    identity = jmap("Identity/set", create={"i": {"email": ANN, "textSignature": "Ann"}})["created"]["i"]["id"]
    drafts = jmap("Mailbox/query", filter={"role": "drafts"})["ids"][0]
    draft = {"mailboxIds": {drafts: True}, "from": [{"email": ANN}], "to": [{"email": BOB}], "subject": "sent"}
    email = jmap("Email/set", create={"e": draft})["created"]["e"]["id"]
    jmap("Email/set", create={"e": draft | {"subject": "unsent", "keywords": {"$draft": True}}})
    now = {"identityId": identity, "emailId": email}
    envelope = {"mailFrom": {"email": ANN, "parameters": {"HOLDFOR": "3600"}}, "rcptTo": [{"email": BOB}]}
    created = jmap("EmailSubmission/set", create={"now": now, "later": now | {"envelope": envelope}})["created"]
    jmap("EmailSubmission/set", update={created["later"]["id"]: {"undoStatus": "canceled"}})


def snooze() -> None:
    """Snoozes a message until long after any test."""
    folder = jmap("Mailbox/set", create={"m": {"name": "Snoozed", "role": "snoozed"}})["created"]["m"]["id"]
    keywords = {f"$snooze-{field}": True for field in ("year-2999", "month-01", "day-01", "hour-08", "minute-00")}
    jmap("Email/set", create={"e": {"mailboxIds": {folder: True}, "keywords": keywords, "subject": "snoozed"}})


def filter_mail(command):
    """Trains the spam filter, recalls a message, and leaves one in quarantine."""
    command("spam", "allow", ANN, "partner.example")
    command("spam", "learn", "example.org")
    command("domain", "set", "example.net", "--footer", "sample", "--age-limit", "Lists/*=90", "--phishing-checks")
    command("domain", "set", "example.org", "--rule", "quarantine sender held.example")
    with smtplib.SMTP("127.0.0.1", MX) as mx:
        mx.sendmail("someone@held.example", [BOB], message(37, 60))
        mx.sendmail("someone@phish.example", [BOB], message(38, 60))
    wait_for("the trace", lambda: "phish.example" in command("trace", "--sender", "phish.example").stdout)
    wait_for("local deliveries", lambda: len(entries(command)) == 1)
    command("recall", "--sender", "phish.example", "--since", "1d", "--reason", "sample")


def administer(command):
    """Stores DKIM keys in each state, login networks, a shared mailbox, a webhook, and a user and a group of SCIM."""
    command("domain", "activate-key", "example.net", "rsa1")
    command("domain", "add-key", "example.net", "rsa2", "--activate")
    command("domain", "retire-key", "example.net", "rsa1")
    command("account", "set", BOB, "--login-networks", "127.0.0.0/8")
    command("account", "add", "desk@example.net", "--shared")
    command("webhook", "add", "https://127.0.0.1:9/", "--domain", "example.net")
    token = json.loads(command("account", "token", BOB, "--add", "provider", "--mail-access", "--json").stdout)["token"]
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/scim+json"}

    def create(kind, **resource):
        resource["schemas"] = [f"urn:ietf:params:scim:schemas:core:2.0:{kind}"]
        url = f"http://127.0.0.1:{HTTP}/scim/v2/example.net/{kind}s"
        return json.load(urllib.request.urlopen(urllib.request.Request(url, json.dumps(resource).encode(), headers)))

    user = create("User", userName="joiner@example.net", externalId="sample")
    create("Group", displayName="staff@example.net", members=[{"value": user["id"]}])
    command("account", "list", "--sort", "storage")


def help_themselves(command, folder):
    """Stores a right to send on behalf, a recovery address, and a request for a release from quarantine."""
    headers = {"Authorization": f"Bearer {(folder / 'data/admin.token').read_text().strip()}"}
    headers["Content-Type"] = "application/json"

    def api(path, body=None):
        data = None if body is None else json.dumps(body).encode()
        return json.load(urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{HTTP}/v1{path}", data, headers)))

    command("account", "share", "moved@example.org", "--with", BOB, "--rights", "p")
    command("domain", "set", "example.org", "--password-reset")
    # The address does not exist, so no mail is queued.
    api(f"/accounts/{ANN}/recovery-address", {"address": "home@example.net"})
    # Rules spare mail from this machine, but not that from another domain.
    command("domain", "set", "example.net", "--rule", "quarantine sender example.org", "--quarantine-digest", "request")
    with smtplib.SMTP_SSL("127.0.0.1", SUBMISSIONS, context=ssl._create_unverified_context()) as submission:
        submission.login(BOB, PASSWORD)
        submission.sendmail(BOB, ["joiner@example.net"], message(39, 60))
    quarantine = "/accounts/joiner@example.net/quarantine"
    wait_for("the quarantine", lambda: api(quarantine)["items"] and len(entries(command)) == 1)
    api(f"{quarantine}/{api(quarantine)['items'][0]['id']}/request", {})
    # A digest would change the mailboxes when the sample is opened.
    command("domain", "set", "example.net", "--quarantine-digest", "off")


def meet(command):
    """Stores calendars, contacts, meetings, a booked room, a share, and the history of objects and of a calendar."""
    room = "room@example.org"
    command("account", "add", room, "--shared")
    command("account", "set", room, "--room")
    command("account", "set", BOB, "--phone", "+1 555 0100", "--title", "Buyer")
    command("account", "set", "moved@example.org", "--hidden")
    ann, bob = (DavUser(HTTP, address, PASSWORD) for address in (ANN, BOB))
    own, work, old = (f"{ann.calendars}{name}/" for name in ("calendar", "work", "old"))
    # The photo makes several pieces.
    photo = base64.b64encode(random.Random(40).randbytes(90_000)).decode()
    ann.send("PUT", ann.contacts + "contacts/friend.vcf", card("friend", "Friend", f"PHOTO;ENCODING=b;TYPE=JPEG:{photo}"))
    ann.send("PUT", ann.contacts + "contacts/deleted.vcf", card("deleted", "Deleted friend"))
    ann.send("DELETE", ann.contacts + "contacts/deleted.vcf")
    for calendar in (work, old):
        ann.send("MKCALENDAR", calendar)
    ann.colour(work, "#FF0000FF")
    for title in ("First title", "Second title"):
        ann.send("PUT", work + "weekly.ics", event("weekly", f"SUMMARY:{title}", "RRULE:FREQ=WEEKLY"))
    ann.send("PUT", work + "private.ics", event("private", "SUMMARY:Doctor", "CLASS:PRIVATE"))
    ann.send("PUT", old + "old.ics", event("old", "SUMMARY:In a deleted calendar"))
    ann.send("DELETE", old)
    command("calendar", "share", ANN, "work", "--with", BOB)
    bob.colour(bob.shared_calendar(), "#0000FFFF")

    ann.send("PUT", own + "cancelled.ics", event("cancelled", "SUMMARY:Cancelled", *people(ANN, BOB)))
    ann.send("DELETE", own + "cancelled.ics")
    ann.send("PUT", own + "meeting.ics", event("meeting", "SUMMARY:Meeting", *people(ANN, BOB, room)))
    copies = lambda: [path for path in bob.members(bob.calendars + "calendar/") if "UID:meeting" in bob.send("GET", path)]
    unfolded = lambda user, path: user.send("GET", path).replace("\r\n ", "")
    answers = lambda: unfolded(ann, own + "meeting.ics").count("PARTSTAT=ACCEPTED")
    wait_for("the invitation and the room", lambda: copies() and answers() == 1)
    [path] = copies()
    lines = unfolded(bob, path).split("\r\n")
    bob.send("PUT", path, "\r\n".join(line.replace("=NEEDS-ACTION", "=ACCEPTED") if BOB in line else line for line in lines))
    wait_for("the answer", lambda: answers() == 2)


def recall_invitation(command):
    """Recalls the invitation to a group within a group, which leaves the marks of an account and of its domain."""
    inner, outer = "inner@example.org", "outer@example.org"
    command("group", "add", inner, "--owner", ANN, "--member", BOB)
    command("group", "add", outer, "--owner", ANN, "--member", inner)
    ann = DavUser(HTTP, ANN, PASSWORD)
    path = ann.calendars + "calendar/recalled.ics"
    ann.send("PUT", path, event("recalled", "SUMMARY:Recalled", *people(ANN, outer)))
    wait_for("the invitation", lambda: "SCHEDULE-STATUS=1.2" in ann.send("GET", path).replace("\r\n ", ""))
    with imaplib.IMAP4("127.0.0.1", IMAP) as client:
        client.login(BOB, PASSWORD)
        client.select("INBOX", readonly=True)
        found = lambda: client.noop() and client.uid("SEARCH", "SUBJECT", "Recalled")[1][0]
        wait_for("its mail", found)
        field = client.uid("FETCH", found().decode(), "(BODY.PEEK[HEADER.FIELDS (MESSAGE-ID)])")[1][0][1]
    recall = ("recall", "--message-id", field.decode().split()[1], "--reason", "sample")
    wait_for("the trace", lambda: command(*recall, check=False).returncode == 0)


def share_file() -> None:
    """Stores a meeting with a file of two pieces, which its copies share."""
    ann, bob = (DavUser(HTTP, address, PASSWORD) for address in (ANN, BOB))
    file = "ATTACH;ENCODING=BASE64;VALUE=BINARY:" + base64.b64encode(random.Random(41).randbytes(51_000)).decode()
    path = ann.calendars + "calendar/plan.ics"
    ann.send("PUT", path, event("plan", "SUMMARY:Plan", file, *people(ANN, BOB)))
    wait_for("the status", lambda: "SCHEDULE-STATUS=1.2" in ann.send("GET", path).replace("\r\n ", ""))
    assert "ATTACH" in bob.send("GET", bob.calendars + "calendar/plan.ics")


def post_as(login: str, path: str, **body: str) -> None:
    """Sends one request to the admin API in a new session of `login`. A role gets a second factor for that time."""
    headers = {"Content-Type": "application/json"}

    def post(path: str, method: str = "POST", **body: str) -> Any:
        url = f"http://127.0.0.1:{HTTP}/v1{path}"
        return urllib.request.urlopen(urllib.request.Request(url, json.dumps(body).encode(), headers, method=method))

    session = post("/session", login=login, password=PASSWORD)
    headers["Cookie"] = session.headers["Set-Cookie"].split(";")[0]
    opened = json.load(session)
    headers["X-CSRF-Token"] = opened["csrf_token"]
    if not opened["second_factor_needed"]:
        post(path, "POST", **body)
        return
    factor = f"/accounts/{login}/second-factor"
    key = base64.b32decode(json.load(post(factor, password=PASSWORD))["secret"])
    # RFC 6238
    digest = hmac.digest(key, int(time.time() // 30).to_bytes(8, "big"), "sha1")
    number = int.from_bytes(digest[digest[-1] & 15 :][:4], "big") & 0x7FFFFFFF
    codes = json.load(post(factor, "PUT", code=f"{number % 10**6:06}"))["recovery_codes"]
    post("/session/confirmation", password=PASSWORD, code=codes[0])
    post(path, "POST", **body)
    post(f"{factor}?code={codes[1]}", "DELETE")


def join_and_leave(command: Callable[..., object]) -> None:
    """Stores a helpdesk's password, credentials that end with a password, a paused share, and paused forwarding."""
    helpdesk = "help@example.net"
    newcomer = "newcomer@example.net"
    leaver = "leaver@example.net"
    for account in (helpdesk, leaver):
        command("account", "add", account, "--password-stdin", text=PASSWORD + "\n")
    command("account", "role", helpdesk, "--domains", "example.net", "--no-mail-access")
    post_as(helpdesk, "/accounts", address=newcomer, password=PASSWORD)
    post_as(helpdesk, f"/accounts/{helpdesk}/tokens", name="sample", password=PASSWORD)
    post_as(newcomer, f"/accounts/{newcomer}/app-passwords", name="sample", password=PASSWORD)
    # An administrator's share outlasts the helpdesk's password. The move pauses it.
    command("account", "share", newcomer, "--with", leaver, "--read-only")
    command("account", "rename", newcomer, "newcomer@example.org")
    command("account", "set", leaver, "--forward", "home@elsewhere.example")
    command("account", "set", leaver, "--disable")


def move_in(command):
    """Imports an account with a hash of the password "correct horse"."""
    command("account", "import", "-", text="imported@example.org:{SSHA}gVo0yCOuyMbdYUdEQLBgnpwPTl2nALep::::::\n")


def stay_on_old_server(command: Callable[..., object]) -> None:
    """Creates an account that is still on the old server of its domain."""
    command("domain", "set", "relay.example", "--new-accounts-on-old-server")
    command("account", "add", "staying@relay.example", "--shared")


def choose_language(command: Callable[..., object]) -> None:
    """Gives a domain a language."""
    command("domain", "set", "relay.example", "--language", "de")


def purge_sharer(command: Callable[..., object]) -> None:
    """Purges an account with shares, a group and a blocked sender, of which a restore needs the traces."""
    gone = "sharer@example.net"
    command("account", "add", gone, "--password-stdin", text=PASSWORD + "\n")
    command("account", "share", gone, "--with", "help@example.net")
    command("account", "share", "help@example.net", "--with", gone)
    command("group", "add", "sharers@example.net", "--owner", "help@example.net", "--member", gone)
    command("spam", "block", gone, "bore.example")
    command("spam", "forget", "--yes", gone)
    command("account", "delete", gone, "--yes")
    command("account", "purge", gone, "--yes")


def start_move(command: Callable[..., object]) -> None:
    """Leaves a paused move of a domain. The server is its own source, and one account has no password there."""
    moving = "moving@relay.example"
    command("account", "add", moving, "--password-stdin", text=PASSWORD + "\n")
    source = ["127.0.0.1", "--port", "2993", "--any-certificate"]
    command("move", "start", "relay.example", *source, "--passwords", "-", text=f"{moving},{PASSWORD}\n")
    command("move", "run", "relay.example", check=False)
    command("move", "pause", "relay.example")


def follow_import(command: Callable[..., object]) -> None:
    """Imports a file twice, so that one link is listed and one is gone."""
    with tempfile.NamedTemporaryFile("w") as file:
        for subjects in (["kept", "gone"], ["kept"]):
            pathlib.Path(file.name).write_text("".join(f"From \nSubject: {subject}\n\nx\n\n" for subject in subjects))
            command("import", "mbox", "imported@example.org", file.name, "--into", "INBOX")


def replace_hash():
    """The first login replaces the imported hash, which the backups keep."""
    with imaplib.IMAP4("127.0.0.1", IMAP) as client:
        client.login("imported@example.org", "correct horse")


def scrub(command: Callable[..., subprocess.CompletedProcess[str]]) -> None:
    """Records complete scrubs of the bodies and the backups."""
    command("backup", "verify")
    command("damage", "scrub")
    wait_for("the scrub", lambda: not json.loads(command("damage", "list", "--json").stdout)["scrubs"]["bodies_running"])


def make(sterna, target, engine, bodies):
    with tempfile.TemporaryDirectory() as folder:
        folder = pathlib.Path(folder)
        (folder / "sterna.toml").write_text(PUBLIC + BACKUP + IMPORT + CONFIGURATION + bodies)

        def command(*arguments, text=None, check=True):
            arguments = [sterna, *arguments, "--config", "sterna.toml"]
            options = {"cwd": folder, "input": text, "text": True, "check": check}
            return subprocess.run(arguments, stdout=subprocess.PIPE, **options)

        (folder / "backup").mkdir(mode=0o700)
        if engine == "raft":
            command("cluster", "init")
        else:
            recover_with_wrong_clock(sterna, folder, command)
        log = folder / "log"
        with serving(sterna, folder):
            fill(command)
            sort()
            submit()
            snooze()
            filter_mail(command)
            administer(command)
            meet(command)
            recall_invitation(command)
            share_file()
            join_and_leave(command)
            move_in(command)
            stay_on_old_server(command)
            choose_language(command)
            purge_sharer(command)
            start_move(command)
            follow_import(command)
            command("backup", "run")
            help_themselves(command, folder)
            (folder / "logo.png").write_bytes(base64.b64decode(LOGO))
            command("domain", "set-logo", "example.org", "logo.png")
            command("domain", "set", "example.org", "--display-name", "Example")
            for domain in ("example.net", "relay.example"):
                command("domain", "set", domain, "--company", "partners")
            # Ann's first read builds the index for the guests of Bob's account.
            jmap("Email/query", owner=BOB, collapseThreads=True)
            emails = jmap("Email/get", properties=["threadId", "blobId", "mailboxIds", "keywords"])
            wait_for("garbage collection", lambda: "garbage collected" in log.read_text())
            command("bodies", "repack", "--older-than", "0", "--account", ANN, "--wait")
            # This one is a layer above the first.
            command("backup", "run")
            scrub(command)
            replace_hash()
            state = [sys.executable, HERE / "state.py", "127.0.0.1", str(IMAP)]
            state = subprocess.run(state, check=True, stdout=subprocess.PIPE).stdout
            calendars = [sys.executable, HERE / "calendars.py", str(HTTP)]
            calendars = subprocess.run(calendars, check=True, stdout=subprocess.PIPE).stdout
        log.unlink()
        (folder / "sterna.toml").write_text(CONFIGURATION + bodies)
        (target / f"{engine}.json").write_bytes(state)
        (target / f"{engine}-calendars.json").write_bytes(calendars)
        if engine == "local":
            emails["list"].sort(key=lambda email: email["id"])
            (target / "jmap.json").write_text(json.dumps(emails, separators=(",", ":"), sort_keys=True) + "\n")
        archive = target / f"{engine}.tar.zst"
        subprocess.run(["tar", "--zstd", "-cSf", archive.resolve(), "-C", folder, "."], check=True)


sterna, target = str(pathlib.Path(sys.argv[1]).resolve()), pathlib.Path(sys.argv[2])
target.mkdir()
make(sterna, target, "local", BODIES)
make(sterna, target, "raft", BODIES + CLUSTER)
