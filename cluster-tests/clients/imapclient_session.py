"""The Python package imapclient: special-use folders, append, search, sort, threads, flags, move, quota, rights, IDLE.

Arguments: IMAPS port, CA file, login, password, address with which a folder is shared.
"""

import ssl
import sys

from imapclient import SEEN, IMAPClient
from imapclient.imapclient import SENT

port, authority, login, password, colleague = sys.argv[1:]
context = ssl.create_default_context(cafile=authority)


def connect():
    client = IMAPClient("localhost", port=int(port), ssl_context=context)
    client.login(login, password)
    return client


with connect() as client, connect() as other:
    client.id_({"name": "imapclient"})
    assert client.namespace().personal == (("", "/"),), client.namespace()
    assert client.find_special_folder(SENT) == "Sent"
    client.create_folder("Grüße/Zürich")
    assert "Grüße/Zürich" in [name for _, _, name in client.list_folders()]

    first = b"Message-ID: <1@example.test>\r\nSubject: first\r\n\r\nHello\r\n"
    reply = b"Message-ID: <2@example.test>\r\nIn-Reply-To: <1@example.test>\r\nSubject: Re: first\r\n\r\nGr\xc3\xbc\xc3\x9fe\r\n"
    client.append("INBOX", first, flags=[SEEN])
    client.append("INBOX", reply)
    assert client.select_folder("INBOX")[b"EXISTS"] == 2
    assert client.search(["SUBJECT", "first", "UNSEEN"]) == [2]
    assert client.search(["TEXT", "grüsse"], "UTF-8") in ([], [2])
    assert client.search(["TEXT", "Grüße"], "UTF-8") == [2]
    assert client.sort("REVERSE ARRIVAL") == [2, 1]
    assert client.thread("REFERENCES") == ((1, 2),)
    envelope = client.fetch([2], ["ENVELOPE", "BODYSTRUCTURE", "RFC822.SIZE"])[2][b"ENVELOPE"]
    assert envelope.in_reply_to == b"<1@example.test>", envelope
    assert {SEEN, b"$Label1"} <= set(client.add_flags([1], [b"$Label1"])[1])

    client.idle()
    other.append("INBOX", first)
    seen = client.idle_check(timeout=30)
    assert (3, b"EXISTS") in seen, seen
    client.idle_done()

    client.move([2], "Grüße/Zürich")
    assert client.search() == [1, 3]
    assert client.folder_status("Grüße/Zürich", ["MESSAGES", "UNSEEN"]) == {b"MESSAGES": 1, b"UNSEEN": 1}
    client.setacl("Grüße/Zürich", colleague, "lr")
    assert (colleague.encode(), b"lr") in client.getacl("Grüße/Zürich")
    client.get_quota_root("INBOX")
    client.delete_messages([3])
    client.uid_expunge([3])
    assert client.search() == [1]
