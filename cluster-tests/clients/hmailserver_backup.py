"""Writes a backup in the format of hMailServer 5, and prints what ann's account must contain after its import.

hmailserver_backup.py FOLDER COUNT [--public]
    writes FOLDER/hMailServerBackup.xml, in UTF-16, and COUNT messages below FOLDER/DataBackup. The output has the form of
    `mail_tree.py dump`. --public adds public folders.
"""

import hashlib
import json
import pathlib
import random
import sys
import time
import uuid
from xml.etree.ElementTree import Element, SubElement, tostring

root, count = pathlib.Path(sys.argv[1]), int(sys.argv[2])
random.seed(5321)
FLAGS = ["\\Seen", "\\Deleted", "\\Flagged", "\\Answered", "\\Draft"]


def add(parent, collection, kind, **attributes):
    found = parent.find(collection)
    found = SubElement(parent, collection) if found is None else found
    return SubElement(found, kind, {name: str(value) for name, value in attributes.items()})


def add_account(name, **attributes):
    defaults = {"Active": 1, "MaxAccountSize": 0, "ADActive": 0, "AdminLevel": 0, "ForwardEnabled": 0}
    return add(domain, "Accounts", "Account", Name=f"{name}@old.test", **defaults | attributes)


backup = Element("Backup")
SubElement(backup, "BackupInformation", Mode="7", Version="5.6.8-B2574")
domain = add(backup, "Domains", "Domain", Name="old.test", Active=1, Postmaster="bob@old.test", MaxSize=0)
add(domain, "DomainAliases", "DomainAlias", Name="older.test")
salted = "a1b2c3" + hashlib.sha256(b"a1b2c3ann's password").hexdigest()
ann = add_account("ann", PersonFirstName="Ann", PersonLastName="M\u00fcller", Password=salted, PasswordEncryption=3,
                  MaxAccountSize=500)
for name, action in (("Sort", {"Type": 4, "IMAPFolder": "sent items.R&-D"}), ("Archive", {"Type": 5})):
    rule = add(ann, "Rules", "Rule", Name=name, Active=1, UseAND=1)
    add(rule, "RuleCriterias", "Criteria", MatchString="offer", FieldType=4, MatchType=2, UsePredefinedField=1)
    add(rule, "RuleActions", "Action", **action)
add_account("bob", Password="short", PasswordEncryption=0, ForwardEnabled=1, ForwardAddress="ann@old.test",
            ForwardKeepOriginal=0)
add_account("cid", Password="5e1f3c0a9b7d2468", PasswordEncryption=1, Active=0)
add(domain, "Aliases", "Alias", Name="info@old.test", Value="ann@old.test", Active=1)
add(domain, "Aliases", "Alias", Name="former@old.test", Value="ann@old.test", Active=0)
team = add(domain, "DistributionLists", "DistributionList", Name="team@old.test", Active=1, RequiresAuth=0, ListMode=1)
for member in ("ann@old.test", "someone@elsewhere.test"):
    add(team, "DistributionList", "Recipient", Name=member)

inbox = add(ann, "Folders", "Folder", Name="INBOX", Subscribed=1)
folders = {"INBOX": inbox, "INBOX/Gr&APwA3w-e": add(inbox, "Folders", "Folder", Name="Gr&APwA3w-e", Subscribed=1),
           "Sent": add(ann, "Folders", "Folder", Name="Sent Items", Subscribed=1),
           "R&-D": add(ann, "Folders", "Folder", Name="R&-D", Subscribed=0)}
expected = {name: [] for name in folders}
for number in range(count):
    # The server is two hours east of Greenwich.
    arrived = 1_600_000_000 + 1000 * number
    local = time.gmtime(arrived + 7200)
    text = (time.strftime("Received: by old.test; %a, %d %b %Y %H:%M:%S +0200\r\n", local)
            + f"Subject: {number}\r\n\r\n" + f"{random.random()}\r\n" * random.randrange(200)).encode()
    guid = str(uuid.UUID(int=random.getrandbits(128))).upper()
    path = root / "DataBackup/OLD.test/Ann" / guid[:2] / f"{{{guid}}}.eml"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(text)
    name, flags = random.choice(list(folders)), random.randrange(128)
    add(folders[name], "Messages", "Message", CreateTime=time.strftime("%Y-%m-%d %H:%M:%S", local), Filename=path.name,
        State=2, Size=len(text), Flags=flags, ID=number, UID=number + 1)
    names = sorted(flag for bit, flag in enumerate(FLAGS) if flags >> bit & 1)
    expected[name].append([hashlib.sha256(text).hexdigest(), names, list(time.localtime(arrived)[:6])])

if sys.argv[3:] == ["--public"]:
    # Anyone may read Trash, and a group may also write to it. Only bob has rights on its subfolder.
    trash = add(backup, "Folders", "Folder", Name="Trash", Subscribed=1)
    closed = add(trash, "Folders", "Folder", Name="Closed", Subscribed=1)
    for folder, kind, rights, holder in ((trash, 2, 3, "Anyone"), (trash, 1, 19, "Staff"), (closed, 0, 2047, "bob@old.test")):
        add(folder, "ACLs", "Permission", Type=kind, Rights=rights, Holder=holder)
    add(add(backup, "Groups", "Group", Name="Staff"), "GroupMembers", "Member", Name="ann@old.test")
    for folder, guid in ((trash, "AB"), (closed, "CD")):
        path = root / "DataBackup/#Public" / guid / f"{{{guid}}}.eml"
        path.parent.mkdir(parents=True)
        path.write_bytes(f"Subject: public {guid}\r\n\r\n".encode())
        add(folder, "Messages", "Message", CreateTime="2020-01-01 00:00:00", Filename=path.name, Flags=0, UID=1)

(root / "hMailServerBackup.xml").write_text(tostring(backup, encoding="unicode").replace("><", ">\r\n<"), encoding="utf-16")
print(json.dumps({"folders": expected, "subscribed": ["INBOX", "INBOX/Gr&APwA3w-e", "Sent"]}))
