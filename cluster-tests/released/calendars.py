"""Prints as JSON what DAV clients see of two accounts: collections with colours and sync tokens, ETags, hashes of the objects.

    calendars.py HTTP-PORT
"""

import hashlib
import json
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "clients"))

from dav_requests import DavUser

state = {}
for address in ("ann@example.org", "bob@example.org"):
    user = DavUser(int(sys.argv[1]), address, "correct horse battery")
    for home in (user.calendars, user.contacts):
        for path, found in user.members(home, "<d:displayname/><a:calendar-color/><d:sync-token/>").items():
            # The company's address book is derived from the directory, and the outbox has no members.
            if path in (user.contacts + "directory/", user.calendars + "outbox/"):
                continue
            objects = {
                member: [one.findtext(".//{DAV:}getetag"), hashlib.sha256(user.send("GET", member).encode()).hexdigest()[:16]]
                for member, one in user.members(path, "<d:getetag/>").items()
            }
            properties = {name: found.findtext(f".//{{*}}{name}", "") for name in ("displayname", "calendar-color", "sync-token")}
            state[path] = {**properties, "objects": objects}
json.dump(state, sys.stdout, indent=0, sort_keys=True)
