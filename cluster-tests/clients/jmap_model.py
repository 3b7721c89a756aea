"""Random operations by JMAP, IMAP and SMTP on all nodes, with clients that follow only /changes and /queryChanges.

Each client must end up equal to a fresh one, and that with a naive calculation from what IMAP shows. Ann owns the
account, Bob's rights keep changing, and Cy may read everything. Further arguments: seed, seconds.
"""

import random
import re
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import UTC, datetime

from jmap_users import NODES, MethodError, Object, User, cli, deliver, ok

rng = random.Random(int(sys.argv[2]))
ann, bob, cy = User("ann"), User("bob"), User("cy")
FLAGS = {"\\Seen": "$seen", "\\Flagged": "$flagged", "\\Draft": "$draft", "work": "work"}
COUNTS = ["totalEmails", "unreadEmails", "totalThreads", "unreadThreads"]
PROPERTIES = {"Mailbox": None, "Thread": None, "Email": ["mailboxIds", "keywords", "threadId"]}
# Bob always sees this mailbox, so that the account stays open to him.
PERMANENT = "Archive"
MOST_EMAILS = 40
MOST_MAILBOXES = 9
MIN_ROUNDS = 12


def node() -> int:
    return rng.choice(NODES)


@dataclass
class Email:
    thread: str
    received: float
    size: int
    topic: str
    mailboxes: set[str] = field(default_factory=set)
    keywords: set[str] = field(default_factory=set)


class Naive:
    """The account as a user sees it by IMAP."""

    def __init__(self, user: User) -> None:
        self.names: dict[str, str] = {}
        self.uids: dict[str, list[str]] = {}
        self.emails: dict[str, Email] = {}
        self.trash = None
        self.is_owner = user is ann
        prefix = "" if user is ann else f"Other Users/{ann.address}/"
        imap = user.imap(node())
        for line in ok(imap.list('""', f'"{prefix}*"')):
            attributes, name = re.fullmatch(r'\((.*?)\) "/" "?(.*?)"?', line.decode()).groups()
            if "\\noselect" in attributes.lower() or "\\NonExistent" in attributes:
                continue
            ok(imap.select(f'"{name}"', readonly=True))
            mailbox = imap.response("MAILBOXID")[1][0].decode().strip("()")
            self.names[mailbox] = name.removeprefix(prefix)
            self.trash = mailbox if "\\Trash" in attributes else self.trash
            lines = ok(imap.uid("FETCH", "1:*", "(UID FLAGS EMAILID THREADID INTERNALDATE RFC822.SIZE ENVELOPE)"))
            self.uids[mailbox] = [self.add(mailbox, line.decode()) for line in lines]
            ok(imap.unselect())
        self.threads: dict[str, list[str]] = {}
        for key, email in self.emails.items():
            self.threads.setdefault(email.thread, []).append(key)

    def add(self, mailbox: str, line: str) -> str:
        def item(pattern: str) -> str:
            return re.search(pattern, line).group(1)

        flags = item(r"FLAGS \((.*?)\)").split()
        key, thread = item(r"EMAILID \((.*?)\)"), item(r"THREADID \((.*?)\)")
        assert thread_of.setdefault((self.is_owner, key), thread) == thread, f"the thread of {key} has changed"
        number = int(re.findall(r"<m(\d+)@x>", line)[-1])
        if self.is_owner:
            thread_of_message.setdefault(number, thread)
        if "\\Deleted" not in flags:
            received = datetime.strptime(item(r'INTERNALDATE " ?(.*?)"'), "%d-%b-%Y %H:%M:%S %z").timestamp()
            email = Email(thread, received, int(item(r"RFC822.SIZE (\d+)")), item(r"topic (\d+)"))
            email = self.emails.setdefault(key, email)
            email.mailboxes.add(mailbox)
            email.keywords |= {FLAGS[flag] for flag in flags if flag in FLAGS}
            present.add(number)
        return item(r"UID (\d+)")

    def counts(self, mailbox: str, trash: str | None) -> list[int]:
        """RFC 8621 section 2."""

        def is_unread(email: Email) -> bool:
            return not email.keywords & {"$seen", "$draft"}

        def makes_unread(email: Email) -> bool:
            return is_unread(email) and (trash in email.mailboxes if mailbox == trash else email.mailboxes != {trash})

        inside = [email for email in self.emails.values() if mailbox in email.mailboxes]
        threads = {email.thread for email in inside}
        unread = {email.thread for email in self.emails.values() if makes_unread(email)}
        return [len(inside), sum(map(is_unread, inside)), len(threads), len(threads & unread)]

    def value(self, email: Email, name: str, argument: object) -> object:
        """Evaluates a condition of a filter, or the key of a comparator."""
        in_thread = (argument in self.emails[key].keywords for key in self.threads[email.thread])
        return {
            "inMailbox": lambda: argument in email.mailboxes,
            "inMailboxOtherThan": lambda: bool(email.mailboxes - set(argument)),
            "hasKeyword": lambda: argument in email.keywords,
            "notKeyword": lambda: argument not in email.keywords,
            "someInThreadHaveKeyword": lambda: any(in_thread),
            "allInThreadHaveKeyword": lambda: all(in_thread),
            "noneInThreadHaveKeyword": lambda: not any(in_thread),
            "receivedAt": lambda: email.received,
            "size": lambda: email.size,
            "subject": lambda: int(email.topic),
        }[name]()

    def matches(self, email: Email, condition: Object) -> bool:
        if "operator" not in condition:
            return all(self.value(email, name, argument) for name, argument in condition.items())
        results = [self.matches(email, operand) for operand in condition["conditions"]]
        return {"AND": all(results), "OR": any(results), "NOT": not any(results)}[condition["operator"]]

    def key(self, key: str, sort: list[Object]) -> list[float]:
        values = [self.value(self.emails[key], by["property"], by.get("keyword")) for by in sort]
        return [value if by["isAscending"] else -value for by, value in zip(sort, values)]


def random_query(mailboxes: list[str]) -> Object:
    keyword = rng.choice(["$seen", "$flagged"])
    inside = {"inMailbox": rng.choice(mailboxes)}
    by_keyword = {rng.choice(["hasKeyword", "notKeyword"]): keyword}
    by_thread = {rng.choice(["some", "all", "none"]) + "InThreadHaveKeyword": keyword}
    either = {"operator": rng.choice(["AND", "OR", "NOT"]), "conditions": [inside, by_keyword]}
    elsewhere = {"inMailboxOtherThan": [rng.choice(mailboxes)]}
    condition = rng.choice([{}, inside, inside, inside, inside | by_keyword, by_keyword, by_thread, either, elsewhere])
    first = rng.choice(["receivedAt"] * 5 + ["size", "subject", "hasKeyword", "someInThreadHaveKeyword"])
    sort = [{"property": name, "isAscending": rng.random() < 0.4} for name in dict.fromkeys([first, "receivedAt"])]
    if first.endswith("Keyword"):
        sort[0]["keyword"] = keyword
    return {"filter": condition, "sort": sort, "collapseThreads": rng.random() < 0.5}


@dataclass
class Query:
    kind: str
    arguments: Object
    state: str
    ids: list[str]


class Client:
    """A cache of all objects of the account, and of some queries."""

    def __init__(self, user: User) -> None:
        self.user = user
        self.may_lose_state = False
        self.losses = 0
        self.start()

    def call(self, method: str, **arguments: object) -> Object:
        return self.user.call(method, node(), accountId=ann.id, **arguments)

    def get(self, kind: str, ids: list[str] | None) -> tuple[str, Object]:
        response = self.call(kind + "/get", ids=ids, properties=PROPERTIES[kind])
        return response["state"], {one["id"]: one for one in response["list"]}

    def query(self, kind: str, arguments: Object) -> Query:
        response = self.call(kind + "/query", **arguments, calculateTotal=True)
        assert response["total"] == len(response["ids"]) and response["canCalculateChanges"], (arguments, response)
        return Query(kind, arguments, response["queryState"], response["ids"])

    def fresh(self) -> tuple[Object, Object]:
        states, objects = {}, {}
        states["Mailbox"], objects["Mailbox"] = self.get("Mailbox", None)
        states["Email"], objects["Email"] = self.get("Email", self.call("Email/query")["ids"])
        threads = sorted({email["threadId"] for email in objects["Email"].values()})
        states["Thread"], objects["Thread"] = self.get("Thread", threads)
        return states, objects

    def start(self) -> None:
        self.states, self.objects = self.fresh()
        self.queries = [self.query("Mailbox", {"sortAsTree": True})]
        self.queries += [self.query("Email", random_query(sorted(self.objects["Mailbox"]))) for _ in range(4)]

    def page(self, kind: str) -> bool:
        """Applies one response of /changes. Returns whether there are more."""
        most = rng.choice([1, 1, 2, 3, 7, None])
        page = self.call(kind + "/changes", sinceState=self.states[kind], maxChanges=most)
        known = self.objects[kind]
        context = (self.user.address, kind, page)
        ids = page["created"] + page["updated"] + page["destroyed"]
        assert len(ids) == len(set(ids)) <= (most or len(ids)), context
        assert not known.keys() & page["created"], ("created, though known", context)
        assert known.keys() >= set(page["updated"]), ("updated, though unknown", context)
        assert page["newState"] != page["oldState"] or not page["hasMoreChanges"], context
        changed = page["created"] + page["updated"]
        current = self.get(kind, changed)[1] if changed else {}
        for key in changed:
            # An object that is gone by now stays known, until a later page reports that.
            new = current.get(key)
            if new and known.get(key) and page.get("updatedProperties"):
                new = known[key] | {name: new[name] for name in page["updatedProperties"]}
            known[key] = new
        for key in page["destroyed"]:
            known.pop(key, None)
        self.states[kind] = page["newState"]
        return page["hasMoreChanges"]

    def follow(self, query: Query) -> None:
        arguments = {**query.arguments, "sinceQueryState": query.state, "calculateTotal": True}
        most = rng.choice([1, 5, None, None])
        try:
            changes = self.call(query.kind + "/queryChanges", **arguments, maxChanges=most)
            assert most is None or len(changes["removed"] + changes["added"]) <= most, changes
        except MethodError as error:
            if str(error) != "tooManyChanges" or most is None:
                raise
            changes = self.call(query.kind + "/queryChanges", **arguments)
        query.ids = [key for key in query.ids if key not in changes["removed"]]
        for added in changes["added"]:
            query.ids.insert(added["index"], added["id"])
        assert changes["total"] == len(query.ids), (self.user.address, query, changes)
        query.state = changes["newQueryState"]

    def step(self) -> None:
        if rng.random() < 0.7:
            self.page(rng.choice(["Mailbox", "Email", "Email", "Thread"]))
        else:
            self.follow(rng.choice(self.queries))

    def catch_up(self) -> None:
        for kind in self.objects:
            assert any(not self.page(kind) for _ in range(2000)), f"{kind}/changes does not end"
        for query in self.queries:
            self.follow(query)

    def attempt(self, action: Callable[[], None]) -> None:
        try:
            action()
        except MethodError as error:
            if str(error) != "cannotCalculateChanges" or not self.may_lose_state:
                raise
            self.losses += 1
            self.start()

    def check(self, trash: str | None) -> None:
        self.attempt(self.catch_up)
        self.may_lose_state = False
        _, fresh = self.fresh()
        for kind, objects in fresh.items():
            for key in objects.keys() | self.objects[kind].keys():
                cached = self.objects[kind].get(key, "unknown")
                assert cached == objects.get(key), (self.user.address, kind, key, cached, objects.get(key))
        naive = Naive(self.user)
        self.check_objects(fresh, naive, trash)
        for query in self.queries:
            assert query.ids == self.query(query.kind, query.arguments).ids, (self.user.address, query)
            if query.kind == "Email":
                self.check_query(query, naive)
        self.queries[rng.randrange(1, len(self.queries))] = self.query("Email", random_query(sorted(naive.names)))

    def check_objects(self, fresh: Object, naive: Naive, trash: str | None) -> None:
        who = self.user.address
        assert fresh["Mailbox"].keys() == naive.names.keys(), (who, fresh["Mailbox"], naive.names)
        for key, mailbox in fresh["Mailbox"].items():
            # Others see no role `trash`, so the counts may ignore it.
            expected = [naive.counts(key, one) for one in {trash, naive.trash}]
            assert [mailbox[name] for name in COUNTS] in expected, (who, mailbox, expected)
            assert (mailbox["role"] == "trash") == (key == naive.trash), (who, mailbox)
        assert fresh["Email"].keys() == naive.emails.keys(), (who, fresh["Email"].keys() ^ naive.emails.keys())
        for key, email in naive.emails.items():
            got = fresh["Email"][key]
            expected = (email.mailboxes, email.keywords, email.thread)
            assert (set(got["mailboxIds"]), set(got["keywords"]), got["threadId"]) == expected, (who, got, email)
        for key, members in naive.threads.items():
            ids = fresh["Thread"][key]["emailIds"]
            assert sorted(ids) == sorted(members), (who, key, ids, members)
            assert ids == sorted(ids, key=lambda one: naive.emails[one].received), (who, key, ids)

    def check_query(self, query: Query, naive: Naive) -> None:
        arguments = query.arguments
        context = (self.user.address, query)
        ids = self.query("Email", arguments | {"collapseThreads": False}).ids
        matching = [key for key, email in naive.emails.items() if naive.matches(email, arguments["filter"])]
        assert sorted(ids) == sorted(matching), (context, ids, matching)
        # The server chooses the order of Emails with equal keys.
        assert ids == sorted(ids, key=lambda key: naive.key(key, arguments["sort"])), (context, ids)
        first: dict[str, str] = {}
        for key in ids:
            first.setdefault(naive.emails[key].thread if arguments["collapseThreads"] else key, key)
        assert query.ids == list(first.values()), (context, ids)


# The first seen thread of each Email id, for the owner and for the others, and the owner's of each message number.
thread_of: dict[tuple[bool, str], str] = {}
thread_of_message: dict[int, str] = {}
# The numbers of the messages in the account, and each message's ancestors, oldest first.
present: set[int] = set()
ancestors: list[list[int]] = []


class Operations:
    """Each public method is one random operation. `self.account` may be out of date by a few operations."""

    def __init__(self) -> None:
        self.related: list[list[int]] = []
        self.read()

    def read(self) -> None:
        present.clear()
        self.account = Naive(ann)
        for numbers in self.related:
            threads = {thread_of_message[number] for number in numbers}
            assert len(threads) == 1, f"the messages {numbers} are in the threads {threads}"
        self.related.clear()

    def mailbox(self, *excluded: str) -> tuple[str, str]:
        return rng.choice([(key, name) for key, name in self.account.names.items() if name not in excluded])

    def message(self, parent: int | None) -> bytes:
        number = len(ancestors)
        ancestors.append([] if parent is None else [*ancestors[parent], parent])
        topic = [*ancestors[number], number][0]
        text = f"From: someone@elsewhere.test\r\nSubject: {'' if parent is None else 'Re: '}topic {topic:06}\r\n"
        if parent is not None:
            text += f"In-Reply-To: <m{parent}@x>\r\n"
            if rng.random() < 0.5:
                text += "References: " + " ".join(f"<m{one}@x>" for one in ancestors[number][-5:]) + "\r\n"
        return (text + f"Message-ID: <m{number}@x>\r\n\r\n{'x' * rng.randrange(900)}\r\n").encode()

    def parent(self) -> int | None:
        return rng.choice(sorted(present)) if present and rng.random() < 0.65 else None

    def appender(self, message: bytes, at: int) -> Callable[[], object]:
        flags = "(" + " ".join(flag for flag in FLAGS if rng.random() < 0.25) + ")"
        date = datetime.fromtimestamp(1_700_000_000 + rng.randrange(50) * 60, UTC)
        name = self.mailbox()[1]
        return lambda: ok(ann.imap(at).append(name, flags, date, message))

    def deliver(self) -> None:
        deliver(ann.address, self.message(self.parent()), node())

    def append(self) -> None:
        self.appender(self.message(self.parent()), node())()

    def extend_thread(self) -> None:
        """Adds two replies, or a message and its reply, through two nodes at once."""
        self.read()
        parent = self.parent()
        first = len(ancestors)
        messages = [self.message(parent), self.message(first if parent is None else parent)]
        appends = [self.appender(message, at) for message, at in zip(messages, rng.sample(NODES, 2))]
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(lambda append: append(), appends))
        self.related.append([first, first + 1] + ([] if parent is None else [parent]))
        self.read()

    def on_messages(self, command: str, *arguments: str) -> None:
        filled = [key for key, uids in self.account.uids.items() if uids]
        if filled:
            key = rng.choice(filled)
            uids = self.account.uids[key]
            imap = ann.imap(node())
            ok(imap.select(self.account.names[key]))
            ok(imap.uid(command, ",".join(rng.sample(uids, rng.randint(1, min(3, len(uids))))), *arguments))
            ok(imap.unselect())

    def flag(self) -> None:
        self.on_messages("STORE", rng.choice(["+FLAGS", "-FLAGS"]), f"({rng.choice(list(FLAGS))})")

    def mark_deleted(self) -> None:
        self.on_messages("STORE", rng.choice(["+FLAGS", "-FLAGS"]), "(\\Deleted)")

    def copy(self) -> None:
        self.on_messages("COPY", self.mailbox()[1])

    def move(self) -> None:
        self.on_messages("MOVE", self.mailbox()[1])

    def expunge(self) -> None:
        imap = ann.imap(node())
        ok(imap.select(self.mailbox()[1]))
        ok(imap.close())

    def emails(self) -> list[str]:
        return rng.sample(list(self.account.emails), min(len(self.account.emails), rng.randint(1, 3)))

    def set_emails(self, user: User, **operation: object) -> None:
        response = user.call("Email/set", node(), accountId=ann.id, **operation)
        expected = {"notFound"} if user is ann else {"notFound", "forbidden", "invalidProperties"}
        for errors in [response["notCreated"], response["notUpdated"], response["notDestroyed"]]:
            assert {error["type"] for error in (errors or {}).values()} <= expected, response

    def update(self) -> None:
        def patch() -> Object:
            keyword = {"keywords/" + rng.choice(["$seen", *FLAGS.values()]): rng.choice([True, None])}
            places = {"mailboxIds": {self.mailbox()[0]: True for _ in range(rng.randint(1, 2))}}
            return rng.choice([keyword, keyword, places, keyword | places, {"mailboxIds/" + self.mailbox()[0]: True}])

        self.set_emails(rng.choice([ann, ann, bob]), update={key: patch() for key in self.emails()})

    def destroy(self) -> None:
        self.set_emails(rng.choice([ann, ann, bob]), destroy=self.emails())

    def read_as_bob(self) -> None:
        self.set_emails(bob, update={key: {"keywords/$seen": rng.choice([True, None])} for key in self.emails()})

    def set_mailboxes(self, *allowed: str, **operation: object) -> None:
        response = ann.call("Mailbox/set", node(), onDestroyRemoveEmails=True, **operation)
        for errors in [response["notCreated"], response["notUpdated"], response["notDestroyed"]]:
            assert {error["type"] for error in (errors or {}).values()} <= set(allowed), response

    def name(self) -> str:
        return f"box{rng.randrange(10**9)}"

    def create_mailbox(self) -> None:
        key, parent = self.mailbox()
        if rng.random() < 0.5:
            ok(ann.imap(node()).create(rng.choice(["", parent + "/"]) + self.name()))
        else:
            self.set_mailboxes(create={"a": {"name": self.name(), "parentId": rng.choice([None, key])}})

    def rename_mailbox(self) -> None:
        key, name = self.mailbox(PERMANENT)
        if name == "INBOX" or rng.random() < 0.5:
            ok(ann.imap(node()).rename(name, self.name()))
        else:
            patch = {"name": self.name(), "parentId": rng.choice([None, self.mailbox()[0]]), "sortOrder": node()}
            self.set_mailboxes("invalidProperties", update={key: patch})

    def rename_inbox(self) -> None:
        ok(ann.imap(node()).rename("INBOX", self.name()))

    def delete_mailbox(self) -> None:
        if len(self.account.names) > 4:
            key, name = self.mailbox("INBOX", PERMANENT)
            if rng.random() < 0.5:
                ok(ann.imap(node()).delete(name))
            else:
                self.set_mailboxes("mailboxHasChild", destroy=[key])

    def change_trash(self) -> None:
        update = {self.account.trash: {"role": None}} if self.account.trash else {}
        self.set_mailboxes(update=update | {self.mailbox("INBOX")[0]: {"role": rng.choice(["trash"] * 4 + [None])}})

    def share(self) -> None:
        key, name = self.mailbox(PERMANENT)
        if rng.random() < 0.7:
            ok(ann.imap(node()).setacl(name, bob.address, rng.choice(["lr", "lrs", "lrswite", "lrswite", "lrwite"])))
        else:
            self.set_mailboxes(update={key: {"shareWith/" + bob.id: None}})


OF_MESSAGES = {
    "deliver": 3, "append": 6, "extend_thread": 2, "flag": 6, "mark_deleted": 5, "copy": 3, "move": 3, "expunge": 2,
    "update": 7, "destroy": 1, "read_as_bob": 3,
}  # fmt: skip
# These can change the mailboxes that others may read.
OF_RIGHTS = {"create_mailbox": 1, "rename_mailbox": 1, "rename_inbox": 0.5, "delete_mailbox": 1, "share": 2}
WEIGHTS = OF_MESSAGES | OF_RIGHTS | {"change_trash": 1}


def main() -> None:
    cli("account", "share", ann.address, "--with", cy.address, "--rights", "lr")
    for name in [PERMANENT, "INBOX"]:
        ok(ann.imap().setacl(name, bob.address, "lrswite"))
    operations = Operations()
    clients = [Client(user) for user in [ann, bob, cy]]
    # Each operation runs at least once.
    planned = ["append"] * 6 + rng.sample(list(WEIGHTS), len(WEIGHTS))
    done: list[str] = []
    end = time.monotonic() + int(sys.argv[3])
    rounds = 0
    try:
        while time.monotonic() < end or rounds < MIN_ROUNDS or planned:
            rounds += 1
            for _ in range(rng.randint(1, 8)):
                name = planned.pop(0) if planned else rng.choices(list(WEIGHTS), list(WEIGHTS.values()))[0]
                if len(operations.account.emails) > MOST_EMAILS and name in ["deliver", "append"]:
                    name = "destroy"
                if len(operations.account.names) > MOST_MAILBOXES and name in ["create_mailbox", "rename_inbox"]:
                    name = "delete_mailbox"
                done.append(name)
                getattr(operations, name)()
                if name not in OF_MESSAGES:
                    operations.read()
                for client in clients:
                    client.may_lose_state |= name in OF_RIGHTS and client.user is not ann
                    if rng.random() < 0.3:
                        client.attempt(client.step)
            operations.read()
            done.append("(check)")
            rng.choice([clients[0], *clients[:2], *clients]).check(operations.account.trash)
        for client in clients:
            client.check(operations.account.trash)
    except BaseException:
        print("the last operations:", *done[-30:], file=sys.stderr)
        raise
    losses = [client.losses for client in clients]
    print(f"{len(done) - rounds} operations in {rounds} rounds; states lost after changes of rights: {losses}")


main()
