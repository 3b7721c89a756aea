"""The Python package jmapc: reads, searches, moves, drafts and sends over JMAP.

Arguments: host and port, login, password, recipient. REQUESTS_CA_BUNDLE names the CA file.
"""

import sys

from jmapc import Client, Comparator, Email, EmailAddress, EmailBodyPart, EmailBodyValue, EmailHeader
from jmapc import EmailQueryFilterCondition, EmailSubmission, Address, Envelope, MailboxQueryFilterCondition, Ref
from jmapc.methods import EmailGet, EmailQuery, EmailSet, EmailSubmissionSet, IdentityGet, MailboxGet, MailboxQuery
from jmapc.methods import ThreadGet

host, login, password, recipient = sys.argv[1:]
client = Client.create_with_password(host=host, user=login, password=password)


def mailbox(role):
    found = client.request([MailboxQuery(filter=MailboxQueryFilterCondition(role=role)), MailboxGet(ids=Ref("/ids"))])
    return found[1].response.data[0]


inbox, archive, drafts, sent = (mailbox(role) for role in ("inbox", "archive", "drafts", "sent"))
assert (inbox.total_emails, inbox.unread_emails) == (2, 2), inbox

# Search, and fetch the matching messages in the same request.
found = client.request(
    [
        EmailQuery(
            filter=EmailQueryFilterCondition(in_mailbox=inbox.id, text="breakfast"),
            sort=[Comparator(property="receivedAt", is_ascending=False)],
            collapse_threads=True,
        ),
        EmailGet(ids=Ref("/ids"), fetch_text_body_values=True),
        ThreadGet(ids=Ref("/list/*/threadId")),
    ]
)
(email,) = found[1].response.data
assert email.subject == "Grüße", email.subject
assert "Breakfast at eight" in email.body_values[email.text_body[0].part_id].value
assert found[2].response.data[0].email_ids == [email.id]

# Move.
moved = client.request(EmailSet(update={email.id: {f"mailboxIds/{inbox.id}": None, f"mailboxIds/{archive.id}": True}}))
assert email.id in moved.updated, moved
assert mailbox("archive").total_emails == 1

# Draft and send.
(identity,) = client.request(IdentityGet()).data
assert identity.email == login
results = client.request(
    [
        EmailSet(
            create={
                "draft": Email(
                    mail_from=[EmailAddress(name="Ann", email=login)],
                    to=[EmailAddress(email=recipient)],
                    subject="Re: Grüße",
                    keywords={"$draft": True},
                    mailbox_ids={drafts.id: True},
                    body_values={"body": EmailBodyValue(value="See you there.\n")},
                    text_body=[EmailBodyPart(part_id="body", type="text/plain")],
                    headers=[EmailHeader(name="X-Test", value="jmapc")],
                )
            }
        ),
        EmailSubmissionSet(
            on_success_update_email={
                "#sent": {f"mailboxIds/{drafts.id}": None, f"mailboxIds/{sent.id}": True, "keywords/$draft": None}
            },
            create={
                "sent": EmailSubmission(
                    email_id="#draft",
                    identity_id=identity.id,
                    envelope=Envelope(mail_from=Address(email=login), rcpt_to=[Address(email=recipient)]),
                )
            },
        ),
    ]
)
assert "sent" in results[1].response.created, results
assert (mailbox("drafts").total_emails, mailbox("sent").total_emails) == (0, 1)
