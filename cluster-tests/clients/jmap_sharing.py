"""Shared accounts, sharing, and the atomic /set of JMAP. The second argument names the function to run.

The server has the accounts ann, bob and cy.
"""

import json
import sys
from base64 import urlsafe_b64decode, urlsafe_b64encode
from concurrent.futures import ThreadPoolExecutor

from jmap_users import SETUP, URN, Object, User, cli, ok

RIGHTS = [
    "mayReadItems", "mayAddItems", "mayRemoveItems", "maySetSeen", "maySetKeywords", "mayCreateChild", "mayRename",
    "mayDelete", "maySubmit", "mayShare",
]  # fmt: skip
TEAM = "support@" + SETUP["domain"]
ann, bob, cy = User("ann"), User("bob"), User("cy")


def rights(*granted: str) -> Object:
    return {name: name in granted for name in RIGHTS}


def mailboxes(user: User, account: str | None = None) -> Object:
    return {one["name"]: one for one in user.call("Mailbox/get", accountId=account or user.id)["list"]}


def outcome(user: User, kind: str, account: str | None = None, **operation: object) -> object:
    """Runs one operation of a /set. Returns the type of its error, or what the response says about the object."""
    response = user.call(kind + "/set", accountId=account or user.id, **operation)
    for errors in [response["notCreated"], response["notUpdated"], response["notDestroyed"]]:
        if errors:
            return next(iter(errors.values()))["type"]
    return next(iter((response["created"] or response["updated"] or {"": None}).values()))


def new_mailbox(user: User, name: str, **more: object) -> str:
    return user.call("Mailbox/set", create={"a": {"name": name, **more}})["created"]["a"]["id"]


def draft(places: list[str], text: str = "Hello.", **more: object) -> Object:
    body = {"bodyValues": {"1": {"value": text}}, "textBody": [{"partId": "1"}]}
    return {"mailboxIds": dict.fromkeys(places, True), "subject": text[:20], **body, **more}


def new_email(user: User, places: list[str], text: str = "Hello.", **more: object) -> Object:
    return user.call("Email/set", create={"a": draft(places, text, **more)})["created"]["a"]


def email(user: User, identifier: str, account: str | None = None) -> tuple[set[str], set[str]] | None:
    found = user.call("Email/get", accountId=account or user.id, ids=[identifier])["list"]
    return (set(found[0]["mailboxIds"]), set(found[0]["keywords"])) if found else None


def share(name: str, user: User, letters: str) -> None:
    ok(ann.imap().setacl(name, user.address, letters))


def upload(user: User, account: str, content: bytes) -> str:
    status, body = user.http(f"/jmap/upload/{account}/", content)
    assert status == 200, body
    return json.loads(body)["blobId"]


def download(user: User, account: str, blob: str) -> tuple[int, bytes]:
    return user.http(f"/jmap/download/{account}/{blob}/file")


def add_eve() -> User:
    cli("domain", "add", "other.test")
    cli("account", "add", "eve@other.test", "--password-stdin")
    return User("eve@other.test")


def hidden_threads() -> None:
    """Only a reply that Bob cannot see links his two messages in Ann's account."""

    def call(method: str, **arguments: object) -> Object:
        return bob.call(method, accountId=ann.id, **arguments)

    def add_both(account: str, place: str) -> list[Object]:
        fields = [{"messageId": ["a@x"]}, {"messageId": ["c@x"], "references": ["b@x"]}]
        return [outcome(bob, "Email", account, create={"a": draft([place], "plan", **one)}) for one in fields]

    def states() -> list[str]:
        return [call(kind + "/get", ids=[])["state"] for kind in ["Mailbox", "Thread", "Email"]]

    work = new_mailbox(ann, "Work")
    hidden = new_email(ann, [mailboxes(ann)["Inbox"]["id"]], "Re: plan", messageId=["b@x"], references=["a@x"])
    share("Work", bob, "lri")
    before = call("Thread/get", ids=[])["state"]
    added = add_both(ann.id, work)
    ids, threads = ([one[name] for one in added] for name in ["id", "threadId"])
    assert threads == [one["threadId"] for one in add_both(bob.id, mailboxes(bob)["Inbox"]["id"])], threads
    assert [one["threadId"] for one in call("Email/get", ids=ids)["list"]] == threads
    assert [call("Thread/get", ids=[one])["list"][0]["emailIds"] for one in threads] == [ids[:1], ids[1:]]
    assert sorted(call("Thread/changes", sinceState=before)["created"]) == sorted(threads)
    assert call("Email/query", collapseThreads=True, calculateTotal=True)["total"] == 2
    counts = mailboxes(bob, ann.id)["Work"]
    assert (counts["totalThreads"], counts["unreadThreads"]) == (2, 2), counts
    imap = bob.imap()
    ok(imap.select(f'"Other Users/{ann.address}/Work"', readonly=True))
    for number, thread in zip([b"1", b"2"], threads):
        assert thread.encode() in ok(imap.fetch(number.decode(), "(THREADID)"))[0]
        assert ok(imap.search(None, "THREADID", thread)) == [number]

    # For Ann the three are one Thread. Whether she has read the hidden one changes none of Bob's states.
    assert {one["threadId"] for one in ann.call("Email/get", ids=ids)["list"]} == {hidden["threadId"]}
    outcome(ann, "Email", update={ids[0]: {"keywords/$seen": True}, ids[1]: {"keywords/$flagged": True}})
    assert call("Email/query", filter={"someInThreadHaveKeyword": "$flagged"})["ids"] == ids[1:]
    before = states()
    outcome(ann, "Email", update={hidden["id"]: {"keywords/$seen": True}})
    assert states() == before


def shared_folders() -> None:
    own = mailboxes(ann)
    inbox, sent = own["Inbox"]["id"], own["Sent"]["id"]
    work = new_mailbox(ann, "Work")
    both = new_email(ann, [inbox, work], "both", messageId=["a@x"])
    private = new_email(ann, [inbox], "Re: both", references=["a@x"])
    before = bob.session()
    share("Work", bob, "lr")
    session = bob.session()
    assert before["state"] != session["state"] == bob.request([])["sessionState"]
    account = session["accounts"][ann.id]
    assert (account["name"], account["isPersonal"], account["isReadOnly"]) == (ann.address, False, True), account
    assert URN + "submission" not in account["accountCapabilities"]
    assert not account["accountCapabilities"][URN + "mail"]["mayCreateTopLevelMailbox"]
    (seen,) = mailboxes(bob, ann.id).values()
    assert (seen["id"], seen["myRights"], seen["shareWith"]) == (work, rights("mayReadItems"), None), seen

    # Only the mail of the shared folder is there.
    assert bob.call("Email/query", accountId=ann.id)["ids"] == [both["id"]]
    assert (email(bob, both["id"], ann.id), email(bob, private["id"], ann.id)) == (({work}, set()), None)
    assert bob.call("Thread/get", accountId=ann.id, ids=[both["threadId"]])["list"][0]["emailIds"] == [both["id"]]
    assert bob.call("SearchSnippet/get", accountId=ann.id, emailIds=[private["id"]])["notFound"] == [private["id"]]
    assert download(bob, ann.id, both["blobId"])[0] == 200
    for blob in [private["blobId"], upload(ann, ann.id, b"Subject: never sent\r\n\r\n")]:
        assert download(bob, ann.id, blob)[0] == 404
        assert bob.call("Blob/get", accountId=ann.id, ids=[blob])["notFound"] == [blob]
        assert bob.call("Email/parse", accountId=ann.id, blobIds=[blob])["notFound"] == [blob]
        assert bob.call("Blob/copy", fromAccountId=ann.id, blobIds=[blob])["notCopied"][blob]["type"] == "notFound"
    looked_up = bob.call("Blob/lookup", accountId=ann.id, typeNames=["Mailbox"], ids=[both["blobId"]])
    assert looked_up["list"][0]["matchedIds"] == {"Mailbox": [work]}
    for kind in ["Identity", "EmailSubmission", "VacationResponse", "Quota", "ShareNotification", "Principal"]:
        assert bob.error(kind + "/get", accountId=ann.id) == "accountNotSupportedByMethod", kind
    assert bob.error("EmailSubmission/set", accountId=ann.id) == "accountNotSupportedByMethod"
    assert bob.error("Email/set", accountId=ann.id, destroy=[both["id"]]) == "accountReadOnly"
    assert bob.http(f"/jmap/upload/{ann.id}/", b"x")[0] == 403

    # Each change needs its right. Sent has no role for another person.
    share("Sent", bob, "lr")
    assert mailboxes(bob, ann.id)["Sent"]["role"] is None
    for letters, kind, operation in [
        ("s", "Email", {"update": {both["id"]: {"keywords/$seen": True}}}),
        ("w", "Email", {"update": {both["id"]: {"keywords/$flagged": True}}}),
        ("i", "Email", {"create": {"a": draft([work])}}),
        ("k", "Mailbox", {"create": {"a": {"name": "Below", "parentId": work}}}),
        ("x", "Mailbox", {"update": {work: {"sortOrder": 3}}}),
        ("a", "Mailbox", {"update": {work: {"shareWith/" + cy.id: rights("mayReadItems")}}}),
    ]:
        share("Work", bob, "lrswipkxtea".replace(letters, ""))
        assert outcome(bob, kind, ann.id, **operation) == "forbidden", letters
        share("Work", bob, "lr" + letters)
        assert not isinstance(outcome(bob, kind, ann.id, **operation), str), letters
    share("Work", bob, "lrswipkxta")
    assert outcome(bob, "Mailbox", ann.id, update={work: {"role": "archive"}}) == "forbidden"
    assert outcome(bob, "Mailbox", ann.id, create={"a": {"name": "Top"}}) == "forbidden"
    assert outcome(bob, "Mailbox", ann.id, destroy=[sent]) == "forbidden"
    assert outcome(bob, "Mailbox", ann.id, destroy=[inbox]) == "notFound"
    for place, expected in [(sent, "forbidden"), (inbox, "invalidProperties")]:
        assert outcome(bob, "Email", ann.id, update={both["id"]: {"mailboxIds/" + place: True}}) == expected
    assert outcome(bob, "Email", ann.id, destroy=[both["id"]]) == "forbidden"

    # Bob has his own $seen, as in IMAP. He destroys only the copy that he sees.
    assert email(bob, both["id"], ann.id) == ({work}, {"$seen", "$flagged"})
    assert email(ann, both["id"]) == ({inbox, work}, {"$flagged"})
    ok(bob.imap().select(f'"Other Users/{ann.address}/Work"'))
    assert ok(bob.imap().search(None, "SEEN")) == [b"1"]
    ok(bob.imap().unselect())
    share("Sent", bob, "lrswite")
    share("Work", bob, "lrswite")
    for place in [sent, work]:
        assert outcome(bob, "Email", ann.id, update={both["id"]: {"mailboxIds": {place: True}}}) is None
        assert email(bob, both["id"], ann.id) == ({place}, {"$seen", "$flagged"})
        assert email(ann, both["id"]) == ({inbox, place}, {"$flagged"})
    share("Work", bob, "lrte")
    assert outcome(bob, "Email", ann.id, destroy=[both["id"]]) is None
    assert email(ann, both["id"])[0] == {inbox}

    # Subscriptions are the user's own, and decide whether the session lists the account.
    update = {one["id"]: {"isSubscribed": False} for one in mailboxes(bob, ann.id).values()}
    state = bob.session()["state"]
    assert not bob.call("Mailbox/set", accountId=ann.id, update=update)["notUpdated"]
    assert ann.id not in bob.session()["accounts"] and bob.session()["state"] != state
    assert mailboxes(ann)["Work"]["isSubscribed"] and not mailboxes(bob, ann.id)["Work"]["isSubscribed"]
    assert list(bob.call("Principal/get", ids=[ann.id])["list"][0]["accounts"]) == [ann.id]
    cli("account", "share", ann.address, "--with", bob.address, "--remove")
    assert bob.error("Mailbox/get", accountId=ann.id) == "accountNotFound"


def team_mailbox() -> None:
    cli("account", "add", TEAM, "--shared")
    for member in [ann, bob]:
        cli("account", "share", TEAM, "--with", member.address)
    ((team, account),) = [pair for pair in ann.session()["accounts"].items() if pair[0] != ann.id]
    assert not account["isReadOnly"] and account["accountCapabilities"][URN + "mail"]["mayCreateTopLevelMailbox"]
    folders = mailboxes(ann, team)
    assert (folders["Sent"]["role"], folders["Trash"]["role"]) == ("sent", "trash")
    inbox, own_inbox = folders["Inbox"]["id"], mailboxes(ann)["Inbox"]["id"]

    # An upload serves in each account of its user, and for no other user.
    blob = upload(ann, team, b"Subject: question\r\n\r\nWhy?\r\n")
    assert download(bob, team, blob)[0] == 404
    imported = ann.call("Email/import", accountId=team, emails={"a": {"blobId": blob, "mailboxIds": {inbox: True}}})
    question = imported["created"]["a"]
    assert outcome(ann, "Email", team, update={question["id"]: {"keywords/$seen": True}}) is None
    assert email(bob, question["id"], team) == ({inbox}, {"$seen"})
    copy = bob.call("Blob/copy", fromAccountId=team, blobIds=[question["blobId"]])["copied"][question["blobId"]]
    assert download(bob, bob.id, copy) == download(bob, team, question["blobId"])

    create = {"a": {"id": question["id"], "mailboxIds": {own_inbox: True}}, "b": {"id": "M0", "mailboxIds": {}}}
    move = {"accountId": ann.id, "fromAccountId": team, "create": create, "onSuccessDestroyOriginal": True}
    copied, failed = ann.request([("Email/copy", {**move, "destroyFromIfInState": "old"})])["methodResponses"]
    assert copied[1]["notCreated"]["b"]["type"] == "notFound" and failed[:2] == ["error", {"type": "stateMismatch"}]
    copy = copied[1]["created"]["a"]
    assert email(ann, copy["id"]) == ({own_inbox}, {"$seen"})
    assert ann.call("Email/get", ids=[copy["id"]])["list"][0]["threadId"] == copy["threadId"]
    assert ann.call("Email/copy", **move)["notCreated"]["a"]["existingId"] == copy["id"]
    create["a"] |= {"receivedAt": "2020-01-02T03:04:05Z", "keywords": {"mine": True}}
    copied, destroyed = ann.request([("Email/copy", move)])["methodResponses"]
    assert (destroyed[0], destroyed[1]["accountId"], destroyed[1]["destroyed"]) == ("Email/set", team, [question["id"]])
    copy = copied[1]["created"]["a"]
    assert email(ann, copy["id"])[1] == {"mine"} and b"Why?" in download(ann, ann.id, copy["blobId"])[1]
    for changed, expected in [
        ({"fromAccountId": ann.id}, "invalidArguments"),
        ({"fromAccountId": bob.id}, "fromAccountNotFound"),
        ({"ifFromInState": "old"}, "stateMismatch"),
    ]:
        assert ann.error("Email/copy", **move | changed) == expected


def share_with() -> None:
    cli("group", "add", "staff@" + SETUP["domain"], "--owner", ann.address)
    found = ann.call("Principal/query", sort=[{"property": "email"}])["ids"]
    everyone, *users, staff = ann.call("Principal/get", ids=found)["list"]
    assert [one["id"] for one in users] == [ann.id, bob.id, cy.id] and everyone["type"] == staff["type"] == "group"
    assert ann.call("Principal/query", filter={"text": "BOB"})["ids"] == [bob.id]
    assert outcome(ann, "Principal", update={bob.id: {"name": "x"}}) == "forbidden"
    work = new_mailbox(ann, "Work")
    below = new_mailbox(ann, "Below", parentId=work)
    state = ann.call("Mailbox/get", ids=[])["state"]
    notified = bob.call("ShareNotification/get")["state"]
    writing = rights("mayReadItems", "mayAddItems", "mayRemoveItems")
    grants = {bob.id: writing, staff["id"]: rights("mayReadItems")}
    assert outcome(ann, "Mailbox", update={work: {"shareWith": grants}}) is None
    assert mailboxes(ann)["Below"]["shareWith"] == grants and mailboxes(ann)["Inbox"]["shareWith"] is None
    assert {work, below} <= set(ann.call("Mailbox/changes", sinceState=state)["updated"])
    assert f"{bob.address} lrited".encode() in ok(ann.imap().getacl("Work"))[0]

    state = bob.call("Mailbox/get", accountId=ann.id, ids=[])["state"]
    assert outcome(ann, "Mailbox", update={work: {f"shareWith/{bob.id}/mayAddItems": False}}) is None
    assert work in bob.call("Mailbox/changes", accountId=ann.id, sinceState=state)["updated"]
    ok(ann.imap().deleteacl("Work", bob.address))
    first, _, last = bob.call("ShareNotification/get")["list"]
    assert (first["oldRights"], first["newRights"], last["newRights"]) == (None, writing, None)
    assert (last["name"], last["objectId"], last["changedBy"]["principalId"]) == ("Work", work, ann.id), last
    page = bob.call("ShareNotification/changes", sinceState=notified, maxChanges=1)
    assert (page["created"], page["hasMoreChanges"]) == ([first["id"]], True)
    assert outcome(bob, "ShareNotification", destroy=[first["id"]]) is None
    assert outcome(cy, "ShareNotification", destroy=[last["id"]]) == "notFound"
    assert bob.call("ShareNotification/changes", sinceState=page["newState"])["destroyed"] == [first["id"]]
    assert bob.call("ShareNotification/query", filter={"objectAccountId": ann.id}, limit=1)["ids"] == [last["id"]]

    # A refused share leaves the rest of the patch undone.
    for wrong in [ann.id, "A999", "G999", "x"]:
        patch = {"name": "Other", "shareWith/" + wrong: writing}
        assert outcome(ann, "Mailbox", update={work: patch}) == "invalidProperties"
    assert outcome(ann, "Mailbox", update={work: {"shareWith": {everyone["id"]: writing}}}) is None
    assert mailboxes(cy, ann.id)["Work"]["myRights"] == writing
    for number in range(101):
        share("Work", cy, "lrs" if number % 2 else "lrw")
    assert len(cy.call("ShareNotification/query")["ids"]) == 100


def other_customer() -> None:
    eve = add_eve()
    cli("group", "add", "staff@" + SETUP["domain"], "--owner", ann.address)
    principals = ann.call("Principal/query")["ids"]
    inbox, own_inbox = mailboxes(ann)["Inbox"]["id"], mailboxes(eve)["Inbox"]["id"]
    secret = new_email(ann, [inbox])
    ok(ann.imap().setacl("INBOX", "anyone", "lrswipkxtea"))
    assert eve.id not in principals and list(eve.session()["accounts"]) == [eve.id]
    assert eve.call("Principal/get", ids=principals)["notFound"] == principals
    for condition in [{"email": ann.address}, {"text": "staff@" + SETUP["domain"]}, {"accountIds": [ann.id]}]:
        assert eve.call("Principal/query", filter=condition)["ids"] == []
    # An account of another customer looks like one that does not exist.
    for account in [ann.id, "A999"]:
        for method in ["Mailbox/get", "Mailbox/set", "Email/query", "Email/set", "Blob/get", "Identity/get"]:
            assert eve.error(method, accountId=account) == "accountNotFound", method
        assert eve.error("Email/copy", fromAccountId=account, create={}) == "fromAccountNotFound"
        assert eve.error("Blob/copy", fromAccountId=account, blobIds=[]) == "fromAccountNotFound"
        assert download(eve, account, secret["blobId"])[0] == eve.http(f"/jmap/upload/{account}/", b"x")[0] == 404
    refusals = [
        eve.call("Mailbox/set", update={own_inbox: {"shareWith/" + one: rights("mayReadItems")}})["notUpdated"]
        for one in ["A999", *principals]
    ]
    assert refusals[0] and all(refusal == refusals[0] for refusal in refusals), refusals
    assert ann.call("ShareNotification/get")["list"] == []


def unlisted_principals() -> None:
    def names(user: User) -> set[str]:
        return {one["email"] for one in user.call("Principal/get")["list"]} - {None}

    assert names(ann) == {ann.address} and ann.call("Principal/query", filter={"text": "bob"})["ids"] == []
    (found,) = ann.call("Principal/query", filter={"email": bob.address})["ids"]
    assert ann.call("Principal/get", ids=[found])["list"][0]["email"] == bob.address
    work = new_mailbox(ann, "Work", shareWith={found: rights("mayReadItems")})
    assert list(mailboxes(ann)["Work"]["shareWith"]) == [found] and names(bob) == {ann.address, bob.address}
    owner = bob.session()["accounts"][ann.id]["accountCapabilities"][URN + "principals:owner"]["principalId"]
    assert bob.call("ShareNotification/get")["list"][0]["changedBy"]["principalId"] == owner
    assert list(bob.call("Principal/get", ids=[owner])["list"][0]["accounts"]) == [ann.id]
    for guess in [cy.id, found.replace(bob.id, cy.id)]:
        assert ann.call("Principal/get", ids=[guess])["notFound"] == [guess]
        patch = {"shareWith/" + guess: rights("mayReadItems")}
        assert outcome(ann, "Mailbox", update={work: patch}) == "invalidProperties"


def across_domains() -> None:
    eve = add_eve()
    assert ann.call("Principal/query", filter={"email": eve.address})["ids"] == [eve.id]
    work, own_inbox = new_mailbox(ann, "Work", shareWith={eve.id: rights(*RIGHTS)}), mailboxes(eve)["Inbox"]["id"]
    original = new_email(ann, [work], "from Ann")
    create = {"a": {"id": original["id"], "mailboxIds": {own_inbox: True}}}
    copy = eve.call("Email/copy", fromAccountId=ann.id, create=create)["created"]["a"]
    assert download(eve, eve.id, copy["blobId"]) == download(ann, ann.id, original["blobId"])
    assert copy["id"] != original["id"], "the other domain must get a body of its own"
    new = {"blobId": upload(eve, ann.id, b"Subject: from Eve\r\n\r\n"), "mailboxIds": {work: True}}
    imported = eve.call("Email/import", accountId=ann.id, emails={"a": new})["created"]["a"]
    assert download(ann, ann.id, imported["blobId"]) == (200, b"Subject: from Eve\r\n\r\n")


def atomic_emails() -> None:
    own = mailboxes(ann)
    inbox, archive, trash = (own[name]["id"] for name in ["Inbox", "Archive", "Trash"])
    large, small = new_email(ann, [inbox], "large\n" * 10_000)["id"], new_email(ann, [inbox])["id"]
    cli("account", "set", ann.address, "--quota", "100KB")
    patch = {"keywords/$flagged": True, "mailboxIds/" + archive: True}
    response = ann.call("Email/set", update={large: patch, small: patch})
    assert (response["notUpdated"][large]["type"], list(response["updated"])) == ("overQuota", [small])
    assert (email(ann, large), email(ann, small)) == (({inbox}, set()), ({inbox, archive}, {"$flagged"}))
    assert outcome(ann, "Email", create={"a": draft([inbox, archive], "some\n" * 3_000)}) == "overQuota"
    assert len(ann.call("Email/query")["ids"]) == 2

    # A move needs no room. Each change is one commit, and so takes one MODSEQ.
    def modseq() -> int:
        return int(ok(ann.imap().status("Trash", "(HIGHESTMODSEQ)"))[0].split()[-1].rstrip(b")"))

    before = modseq()
    moved = {"mailboxIds": {trash: True}, "keywords": {"a": True}}
    assert not ann.call("Email/set", update={large: moved, small: moved})["notUpdated"]
    assert email(ann, large) == email(ann, small) == ({trash}, {"a"})
    assert outcome(ann, "Email", update={large: {"keywords": {"b": True}}}) is None
    assert ann.call("Email/set", destroy=[large, large])["destroyed"] == [large]
    assert modseq() == before + 3

    # Clients that move an Email at the same time leave it in one mailbox.
    def move(place: str) -> object:
        return outcome(ann, "Email", update={small: {"mailboxIds": {place: True}}})

    with ThreadPoolExecutor(3) as pool:
        for _ in range(5):
            assert list(pool.map(move, [inbox, archive, trash])) == [None] * 3
            assert len(email(ann, small)[0]) == 1


def patches() -> None:
    inbox = mailboxes(ann)["Inbox"]
    one = new_email(ann, [inbox["id"]], to=[{"email": "a@x.example"}])["id"]
    (whole,) = ann.call("Email/get", ids=[one], fetchTextBodyValues=True)["list"]
    assert outcome(ann, "Email", update={one: {**whole, "keywords": {"a": True}}}) is None
    for patch, expected in [
        ({"keywords": {}, "keywords/b": True}, "invalidPatch"),
        ({"mailboxIds": {inbox["id"]: True}, "mailboxIds/x": None}, "invalidPatch"),
        ({"keywords/b/c": True}, "invalidPatch"),
        ({"to/0/name": None}, "invalidPatch"),
        ({"size": whole["size"] + 1, "keywords/b": True}, "invalidProperties"),
        ({"unknown": 1}, "invalidProperties"),
    ]:
        assert outcome(ann, "Email", update={one: patch}) == expected, patch
    assert email(ann, one)[1] == {"a"}
    inbox = mailboxes(ann)["Inbox"]
    assert outcome(ann, "Mailbox", update={inbox["id"]: inbox}) is None
    for patch in [{"totalEmails": 99}, {"myRights/mayDelete": True}, {"id": "x"}, {"sortOrder": 2**31}, {"role": None}]:
        assert outcome(ann, "Mailbox", update={inbox["id"]: patch}) == "invalidProperties", patch

    # A method, and a property, needs its capability.
    get = ("Mailbox/get", {"accountId": ann.id})
    assert ann.request([get], [URN + "core"])["methodResponses"][0][1]["type"] == "unknownMethod"
    plain = ann.request([get], [URN + "core", URN + "mail"])["methodResponses"][0][1]["list"][0]
    assert "shareWith" not in plain and "mayShare" not in plain["myRights"]
    assert ann.request([("No/such", {})])["methodResponses"][0][1]["type"] == "unknownMethod"


def changes_in_pages() -> None:
    """A mailbox that is newer than Bob's state goes away while he reads the changes."""
    inbox = mailboxes(ann)["Inbox"]["id"]
    share("INBOX", bob, "lr")

    def first_page(kind: str) -> tuple[str, list[str], str]:
        state = bob.call(kind + "/get", accountId=ann.id, ids=[])["state"]
        brief = new_mailbox(ann, "Brief", shareWith={bob.id: rights("mayReadItems")})
        made = []
        for place in [brief, inbox, inbox]:
            # Bob reads each Email at once, so that his log has them in this order.
            new = new_email(ann, [place], f"{brief} {len(made)}")["id"]
            found = bob.call("Email/get", accountId=ann.id, ids=[new])["list"][0]
            made.append(found["id" if kind == "Email" else "threadId"])
        page = bob.call(kind + "/changes", accountId=ann.id, sinceState=state, maxChanges=1)
        assert page["created"] == made[:1], page
        return brief, made, page["newState"]

    for kind in ["Email", "Thread"]:
        brief, made, state = first_page(kind)
        assert bob.call(kind + "/changes", accountId=ann.id, sinceState=state)["created"] == made[1:]
        assert ann.call("Mailbox/set", destroy=[brief], onDestroyRemoveEmails=True)["destroyed"] == [brief]
        assert bob.error(kind + "/changes", accountId=ann.id, sinceState=state) == "cannotCalculateChanges"

    state = first_page("Email")[2]
    ok(ann.imap().deleteacl("Brief", bob.address))
    assert bob.error("Email/changes", accountId=ann.id, sinceState=state) == "cannotCalculateChanges"


def forged_state() -> None:
    """Bob's state claims that he could read a hidden mailbox, which is deleted by now."""
    share("INBOX", bob, "lr")
    hidden = new_mailbox(ann, "Hidden")
    new_email(ann, [hidden])
    state = bob.call("Email/get", accountId=ann.id, ids=[])["state"]
    assert ann.call("Mailbox/set", destroy=[hidden], onDestroyRemoveEmails=True)["destroyed"] == [hidden]
    assert bob.call("Email/changes", accountId=ann.id, sinceState=state)["destroyed"] == []
    # Plain states with INBOX and at most one other mailbox. Each is twice the distance from the one before.
    for last in range(1, 20):
        named = [2] if last == 1 else [2, 2 * (last - 1)]
        forged = urlsafe_b64encode(bytes([4, 0, 0, 0, 0, last, *named])).decode().rstrip("=")
        assert bob.error("Email/changes", accountId=ann.id, sinceState=forged) == "cannotCalculateChanges", last


def states_from_before_share() -> None:
    """An Email has left a mailbox before Bob got it. No state that he can make or borrow leads back to it."""
    later, hidden = new_mailbox(ann, "Later"), new_mailbox(ann, "Hidden")
    share("Later", cy, "lr")
    left = new_email(ann, [later])
    borrowed = cy.call("Email/get", accountId=ann.id, ids=[])["state"]
    assert outcome(ann, "Email", update={left["id"]: {"mailboxIds": {hidden: True}}}) is None
    assert cy.call("Email/changes", accountId=ann.id, sinceState=borrowed)["destroyed"] == [left["id"]]
    share("Later", bob, "lr")
    state = bob.call("Email/get", accountId=ann.id, ids=[])["state"]
    octets = urlsafe_b64decode(state + "==")
    changed = {octets[:at] + bytes([value]) + octets[at + 1 :] for at in range(len(octets)) for value in range(3)}
    forged = [urlsafe_b64encode(one).decode().rstrip("=") for one in sorted(changed - {octets})]
    for text in [*forged, borrowed]:
        for method, name in [
            ("Email/changes", "sinceState"),
            ("Thread/changes", "sinceState"),
            ("Email/queryChanges", "sinceQueryState"),
        ]:
            assert bob.error(method, accountId=ann.id, **{name: text}) == "cannotCalculateChanges", (method, text)
    new = new_email(ann, [later])
    changes = bob.call("Email/changes", accountId=ann.id, sinceState=state)
    assert (changes["created"], changes["destroyed"]) == ([new["id"]], []), changes


def old_states_after_share() -> None:
    """An Email is in mailboxes that Bob may not read meanwhile, for more changes than one call reads."""
    inbox = mailboxes(ann)["Inbox"]["id"]
    again = new_mailbox(ann, "Again")
    share("INBOX", bob, "lr")
    ann.call("Email/set", create={str(number): draft([inbox], str(number)) for number in range(256)})

    def state(user: User) -> str:
        return user.call("Email/get", accountId=ann.id, ids=[])["state"]

    share("Again", bob, "lr")
    old, owners = state(bob), state(ann)
    ok(ann.imap().deleteacl("Again", bob.address))
    passing = new_email(ann, [again, new_mailbox(ann, "Later")])
    ok(ann.imap().select("INBOX"))
    for number in range(33):
        ok(ann.imap().store("1:*", "FLAGS.SILENT", f"(round{number})"))
        # The logs get the changes when they are read.
        state(bob)
        state(ann)
    assert outcome(ann, "Email", destroy=[passing["id"]]) is None
    share("Again", bob, "lr")
    share("Later", bob, "lr")
    for method in ["Email/changes", "Thread/changes"]:
        assert bob.error(method, accountId=ann.id, sinceState=old) == "cannotCalculateChanges", method
    changes = ann.call("Email/changes", sinceState=owners)
    assert (changes["created"], changes["hasMoreChanges"]) == ([passing["id"]], True), changes


def mailbox_set() -> None:
    created = outcome(ann, "Mailbox", create={"a": {"name": "Cafe\u0301"}})
    assert (created.get("name"), created["sortOrder"], created["isSubscribed"]) == ("Caf\u00e9", 0, True), created
    one, other = created["id"], new_mailbox(ann, "Other", sortOrder=7)
    assert outcome(ann, "Mailbox", update={one: {"name": "The\u0301"}}) == {"name": "Th\u00e9"}
    state = ann.call("Mailbox/get", ids=[])["state"]
    assert outcome(ann, "Mailbox", update={one: {"sortOrder": 9}}) is None
    assert ann.call("Mailbox/changes", sinceState=state)["updated"] == [one]
    assert ann.call("Mailbox/query", sort=[{"property": "sortOrder", "isAscending": False}])["ids"][:2] == [one, other]
    assert ann.error("Mailbox/query", sort=[{"property": "name", "collation": "i;none"}]) == "unsupportedSort"
    assert ann.error("Mailbox/query", filter={"hasAnyRole": "yes"}) == "invalidArguments"
    for patch, expected in [
        ({"name": "Other", "sortOrder": 1}, "alreadyExists"),
        ({"name": "New", "role": "trash"}, "invalidProperties"),
        ({"name": "x" * 256, "isSubscribed": False}, "invalidProperties"),
        ({"parentId": one}, "invalidProperties"),
    ]:
        before = mailboxes(ann)
        assert (outcome(ann, "Mailbox", update={one: patch}), mailboxes(ann)) == (expected, before), patch

    # Only the final state must be valid.
    trash, junk = (mailboxes(ann)[name]["id"] for name in ["Trash", "Junk"])
    update = {
        trash: {"role": "junk"}, junk: {"role": "trash"}, one: {"name": "Other"}, other: {"name": "Th\u00e9"},
    }  # fmt: skip
    assert not ann.call("Mailbox/set", update=update)["notUpdated"]
    now = mailboxes(ann)
    assert (now["Junk"]["role"], now["Other"]["id"], now["Th\u00e9"]["sortOrder"]) == ("trash", one, 7)
    assert now["Other"]["isSubscribed"] and b"\\Trash" in ok(ann.imap().list('""', "Junk"))[0]
    create = {"a": {"name": "Child", "parentId": "#b"}, "b": {"name": "Junk", "role": "trash"}}
    made = ann.call("Mailbox/set", create=create, destroy=[junk])["created"]
    family = [made["b"]["id"], made["a"]["id"]]
    assert outcome(ann, "Mailbox", destroy=family[:1]) == "mailboxHasChild"
    assert sorted(ann.call("Mailbox/set", destroy=family)["destroyed"]) == sorted(family)


globals()[sys.argv[2]]()
