"""Sends requests to the admin API, and compares the answers with its OpenAPI document."""

import json
import sys
import time
import urllib.error
import urllib.request

import jsonschema

base, token = sys.argv[1], open(sys.argv[2]).read().strip()


def call(method, path, body=None):
    """Returns status, media type and text of the answer."""
    data = None if body is None else json.dumps(body).encode()
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json", "Accept": "application/problem+json, */*"}
    request = urllib.request.Request(base + path, data, headers, method=method)
    try:
        answer = urllib.request.urlopen(request)
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.headers.get_content_type(), answer.read().decode()


document = json.loads(call("GET", "/openapi.json")[2])
checked = set()


def check(method, route, expected, body=None, query="", **parameters):
    """Sends a request. Asserts that the response has the status `expected` and matches the documented schema."""
    path = route.format(**parameters) + query
    status, kind, text = call(method, path, body)
    assert status in (expected if isinstance(expected, tuple) else (expected,)), f"{method} {path}: {status} {text}"
    operation = document["paths"][route][method.lower()]
    response = operation["responses"].get(str(status), operation["responses"]["default"])
    if "$ref" in response:
        response = document["components"]["responses"]["error"]
    schema = {**response["content"][kind]["schema"], "components": document["components"]}
    validator = jsonschema.Draft202012Validator(schema)
    for line in text.splitlines() if kind == "application/x-ndjson" else [text]:
        validator.validate(json.loads(line))
    checked.add((method.lower(), route))
    if body is not None and status < 300:
        sent = operation["requestBody"]["content"]["application/json"]["schema"]
        sent = {**sent, "components": document["components"]}
        jsonschema.Draft202012Validator(sent).validate(body)


ann, bob = "ann@example.test", "bob@example.test"
check("POST", "/domains", 201, {"name": "new.test", "quota_octets": 5})
check("PATCH", "/domains/{name}", 200, {"contact": None, "junk_score": 4.5, "dmarc_fail": "junk"}, name="new.test")
check("POST", "/domains/{name}/dkim", 200, {"selector": "x", "algorithm": "ed25519"}, name="new.test")
check("POST", "/domains/{name}/dkim/{selector}/activate", 200, name="new.test", selector="x")
check("POST", "/domains/{name}/dkim-rotation", 200, name="new.test")
check("DELETE", "/domains/{name}/dkim/{selector}", 200, name="new.test", selector="x")
check("PUT", "/domains/{name}/scripts/{script}", 200, {"text": "keep;"}, name="new.test", script="main")
check("PATCH", "/domains/{name}/active-scripts", 200, {"before": "main", "after": None}, name="new.test")
check("POST", "/alias-domains", 201, {"name": "alias.test", "target": "new.test"})
check("POST", "/accounts", 201, {"address": bob, "password": "correct horse battery"})
check("PATCH", "/accounts/{address}", 200, {"quota_octets": None, "forward": [ann]}, address=bob)
check("POST", "/accounts/import", 200, [{"address": bob}, {"address": "x@missing.test"}])
check("PUT", "/accounts/{address}/role", 200, {"domains": ["new.test"], "mail_access": True}, address=bob)
check("POST", "/accounts/{address}/tokens", 201, {"name": "Ansible", "domains": ["new.test"]}, address=bob)
check("PATCH", "/domains/{name}", 200, {"personal_aliases": 1}, name="example.test")
check("POST", "/accounts/{address}/personal-aliases", 201, {"name": "shop", "days": 7}, address=ann)
check("POST", "/aliases", 201, {"address": "all@example.test", "targets": [ann, bob]})
check("PUT", "/aliases/{address}/send-as", 200, [ann], address="all@example.test")
check("PUT", "/aliases/{address}", 200, [ann], address="all@example.test")
check("POST", "/groups", 201, {"address": "news@example.test", "list": True, "owners": [ann]})
check("PATCH", "/groups/{address}/members", 200, {"add": [ann, bob], "remove": []}, address="news@example.test")
check("PUT", "/accounts/{address}/scripts/{name}", 200, {"text": "keep;"}, address=ann, name="main")
check("PUT", "/accounts/{address}/active-script", 200, {"name": "main"}, address=ann)
rule = {"name": "", "enabled": True, "any": False, "conditions": [], "actions": [{"kind": "flag"}]}
check("PATCH", "/accounts/{address}/filter", 200, {"rules": [rule]}, address=ann)
check("POST", "/accounts/{address}/mailboxes", 200, {"name": "Work"}, address=ann)
check("POST", "/accounts/{address}/import/lookup", 200, {"ids": ["0" * 32]}, address=ann)
check("POST", "/accounts/{address}/import/files", 200, address=ann)
check("POST", "/accounts/{address}/app-passwords", 201, {"name": "Phone"}, address=ann)
check("POST", "/accounts/{address}/deleted/{mailbox}/restore", 200, {"since": 0}, address=ann, mailbox="1")
check("POST", "/accounts/{address}/collections", 200, {"title": "Work"}, address=ann)
calendar = json.loads(call("GET", f"/accounts/{ann}/collections")[2])["items"][0]["id"]
check("PUT", "/accounts/{address}/collections/{id}/shares", 200, {"with": bob, "level": "read"}, address=ann, id=calendar)
check("POST", "/accounts/{address}/collections/{id}/import", 200, address=ann, id=calendar)
check("POST", "/accounts/{address}/collections/{id}/restore", 404, address=ann, id=calendar)
check("POST", "/accounts/{address}/deleted-objects/{id}/restore", 404, address=ann, id="1")
check("POST", "/domains/{name}/spam/learn", 200, name="example.test")
check("POST", "/accounts/{address}/spam/learn", 200, address=ann)
check("POST", "/accounts/{address}/spam/explain", 200, {"message_base64": "SGVsbG8u"}, address=ann)
check("PATCH", "/accounts/{address}/senders", 200, {"allow": [bob], "block": ["far.test"]}, address=ann)
check("DELETE", "/accounts/{address}/spam", 200, address=ann)
check("DELETE", "/domains/{name}/spam", 200, name="example.test")
check("PUT", "/accounts/{address}/hold", 200, {"reason": "a case"}, address=ann)
check("POST", "/searches", 200, {"accounts": [ann], "words": ["hello"]})
search = json.loads(call("GET", "/searches")[2])["items"][0]["id"]
deadline = time.monotonic() + 30
while not json.loads(call("GET", f"/searches/{search}")[2])["done"]:
    assert time.monotonic() < deadline, "the search does not end"
    time.sleep(0.1)
check("POST", "/searches/{id}/hold", 200, {"name": "found"}, id=search)
check("POST", "/accounts/{address}/rename", 200, {"address": "Bob@example.test"}, address=bob)
check("PATCH", "/settings", 200, {"postmaster": ann})
check("POST", "/queue/actions/{action}", 200, query="?all=true", action="retry")
check("POST", "/checks/runs", 200)
check("POST", "/checks/accepted", 200, {"id": "0" * 12, "subject": "new.test", "check": "MX"})
check("DELETE", "/checks/accepted/{id}", 200, id="0" * 12)
check("PATCH", "/applied/{set}", 200, {"add": ["a" * 64]}, set="one")
check("PATCH", "/applied/{set}", 413, {"add": ["a" * 65]}, set="one")
check("PATCH", "/applied/{set}", 413, {"remove": ["a"] * 1001}, set="one")
check("PATCH", "/config", 200, {"set": {"smtp.recipients": 300}})
check("PATCH", "/config", 400, {"set": {"server.data": "/srv/mail"}})
check("POST", "/config/rollback", 200, {"revision": 0})
check("POST", "/bodies/verify", 200)
check("POST", "/damage/accepted", 200, {"ids": [], "accepted": True})
check("POST", "/accounts/{address}/login-link", 201, address=ann)
check("POST", "/login/link", 401, {"token": "1.wrong"})
check("POST", "/password-links", 200, {"addresses": [ann]})
# The document must not allow what the server cannot parse.
check("POST", "/password-links", 422, {"addresses": [""]})
links = jsonschema.Draft202012Validator(document["components"]["schemas"]["PasswordLinksRequest"], format_checker=jsonschema.FormatChecker())
assert not links.is_valid({"addresses": [""]})
check("POST", "/login/reset", 200, {"address": ann})
check("POST", "/accounts/{address}/recovery-address", 200, {"address": "home@new.test"}, address=ann)
check("PUT", "/accounts/{address}/recovery-address", 400, {"code": "wrong"}, address=ann)
check("POST", "/session", 401, {"login": ann, "password": "wrong"})
check("POST", "/session", 422, {"login": ann})

# Request every list and object, including those for which this server answers with an error.
samples = {"address": ann, "name": "new.test", "id": "38M3ASWA0JFQCZ25", "mailbox": "1", "nonce": "once", "script": "main"}
missing = {"/queue/{id}": 404, "/trace/{id}": 404, "/cluster": 400, "/region/held": 400, "/session": 400}
missing["/region/drill"] = 400
missing["/region/merges"] = 400
missing["/domains/{name}/dns/changes"] = 400
missing["/move"] = 400
for part in ("", "/accounts", "/report"):
    missing["/domains/{name}/move" + part] = 404
missing["/quarantine/{id}"] = 404
missing["/webhooks/{id}"] = 404
samples["source"] = "ldap"
samples["set"] = "one"
missing["/sync/sources/{source}"] = missing["/sync/sources/{source}/preview"] = 404
missing["/backups"] = (200, 400)
for route, path in document["paths"].items():
    if "get" not in path or route == "/openapi.json" or route.endswith(("/{mailbox}/messages", "/export")):
        continue
    given = {**samples, "name": "main"} if "/accounts/{address}/scripts" in route else samples
    if route == "/aliases/{address}":
        given = {**samples, "address": "all@example.test"}
    if route.endswith("/messages/{id}/spam"):
        given = {**samples, "id": "1"}
    if route.startswith("/groups/"):
        given = {**samples, "address": "news@example.test"}
    if route.startswith("/searches/"):
        given = {**samples, "id": search}
    check("GET", route, missing.get(route, 200), **given)

check("DELETE", "/accounts/{address}/hold", 200, query="?name=found", address=ann)
check("DELETE", "/searches/{id}", 200, id=search)
check("DELETE", "/aliases/{address}", 200, address="all@example.test")
check("DELETE", "/groups/{address}", 200, address="news@example.test")
check("DELETE", "/accounts/{address}", 200, address=bob)
check("DELETE", "/alias-domains/{name}", 200, name="alias.test")
check("DELETE", "/domains/{name}", 200, name="new.test")
check("POST", "/deleted-domains/{name}/restore", 200, name="new.test")
check("DELETE", "/domains/{name}", 200, name="new.test")
check("GET", "/deleted-domains", 200)
check("DELETE", "/deleted-domains/{name}", 200, name="new.test")
print(f"{len(checked)} operations checked")
