"""Checks of what keeps bad mail out of mailboxes, and good mail in them."""

import random
from itertools import count

from installation import DOMAIN, Installation
from programs import CommandFailed, same, wait_for
from users import Mail, User, message, ok

GOOD = "meeting agenda minutes budget review draft thanks tomorrow project"
JUNK = "winner casino bonus cheap pills lottery prize claim jackpot"
PROBES = count()


def probe(user: User, sender: str, text: str, name: str = "") -> tuple[str, Mail]:
    """Sends a message, and returns the mailbox in which it arrives, and the copy."""
    subject = f"probe {next(PROBES)}."
    user.installation.deliver([user.address], message(subject, text, author=f"{name} <{sender}>".strip()), sender)

    def copies() -> list[tuple[str, Mail]]:
        return [(name, mail) for name in ("INBOX", "Junk") for mail in user.mails(name, criteria=f'SUBJECT "{subject}"')]

    [copy] = wait_for(subject, copies)
    return copy


def spam(installation: Installation) -> None:
    user = User.add(installation, "spam")
    generator = random.Random(5321)

    def text(words: str) -> str:
        return " ".join(generator.choices(words.split(), k=30))

    same(probe(User.add(installation, "spam-untrained"), "first@unknown.test", text(JUNK))[0], "INBOX")
    # The classifier is silent with fewer examples.
    for mailbox, words, examples in (("Archive", GOOD, 200), ("Junk", JUNK, 50)):
        contents = (message("note", text(words), author=f"x@d{number % 40}.test") for number in range(examples))
        user.append(mailbox, *contents, flags=r"\Seen")
    [learned] = installation.sterna(f"spam learn {user.address}", node=2)
    assert learned["classifying"], learned
    wait_for("a verdict of junk", lambda: probe(user, "second@unknown.test", text(JUNK))[0] == "Junk", pause=2)
    same(probe(user, "third@unknown.test", text(GOOD))[0], "INBOX")


def phishing(installation: Installation) -> None:
    installation.sterna("domain add harbour.test")
    installation.sterna("domain set harbour.test --phishing-checks --mark-external", node=1)
    User.add(installation, "boss@harbour.test", "--name", "Greta Hansen")
    user = User.add(installation, "clerk@harbour.test")
    mailbox, mail = probe(user, "paul@partner.test", "Hello.", "Paul Meyer")
    same((mailbox, mail.flags & {"$External", "$Phishing"}), ("INBOX", {"$External"}))

    def caught() -> Mail | None:
        mailbox, mail = probe(user, "boss@harb0ur.test", "Please pay.", "Greta Hansen")
        return mail if "colleague-name" in mail.header["X-Spam-Status"] and mailbox == "Junk" else None

    # A new name counts after some seconds.
    mail = wait_for("the name to count", caught, pause=2)
    assert "$Phishing" in mail.flags and "lookalike-domain" in mail.header["X-Spam-Status"], (mail.flags, mail.content)


def quarantine(installation: Installation) -> None:
    user = User.add(installation, "quarantine")
    installation.sterna(f"domain set {DOMAIN} --rule", "quarantine sender held.test", node=1)
    queued = installation.deliver([user.address], message("held", author="x@held.test"), "x@held.test")
    [held] = wait_for("the quarantine", lambda: installation.sterna(f"quarantine list --domain {DOMAIN}", node=1))
    same((held["id"], user.subjects(), user.subjects("Junk")), (queued, [], []))
    installation.sterna(f"quarantine release {queued}", node=2)
    user.await_mail("held")


def recall(installation: Installation) -> None:
    users = [User.add(installation, f"recall-{name}") for name in ("ann", "bob")]
    queued = installation.deliver([user.address for user in users], message("mistake"))
    for user in users:
        user.await_mail("mistake")
    wait_for("the trace", lambda: installation.sterna(f"trace --recipient {users[1].address} --outcome delivered", node=2))
    installation.sterna(f"recall {queued}", node=2)
    same([user.subjects() for user in users], [[], []])
    installation.sterna(f"recall --restore {queued}")
    same([user.subjects() for user in users], [["mistake"], ["mistake"]])


def retention(installation: Installation) -> None:
    """Leaves out age limits, which take at least a day."""
    user = User.add(installation, "retention")
    user.append("INBOX", message("deleted"), flags=r"\Flagged")
    with user.imap() as client:
        ok(client.select("INBOX"))
        ok(client.store("1", "+FLAGS", r"(\Deleted)"))
        ok(client.expunge())
    same(user.subjects(), [])
    installation.sterna(f"account undelete {user.address} --mailbox INBOX", node=2)
    same(user.subjects(criteria="FLAGGED UNDELETED"), ["deleted"])
    installation.sterna(f"account hold {user.address} --reason lawsuit")
    try:
        installation.sterna(f"account delete {user.address} --yes", node=1)
    except CommandFailed as error:
        assert "hold" in str(error), error
    else:
        raise AssertionError("an account under a legal hold was deleted")
    installation.sterna(f"account hold {user.address} --release --yes", node=2)
    installation.sterna(f"account delete {user.address} --yes")
    assert not user.can_log_in()
    installation.sterna(f"account undelete {user.address}", node=2)
    same(user.subjects(), ["deleted"])
