"""Runs all checks of scim2-tester. Each must succeed: a skipped check or a deviation fails too."""

import json
from collections import Counter
from urllib.parse import urlencode

from scim2_client.client import BaseSyncSCIMClient
from scim2_tester import Status, check_server
from scim_service import Object, Provider, Response, same


class Client(BaseSyncSCIMClient):
    """Sends the tester's requests through the standard library."""

    def __init__(self, sender: Provider) -> None:
        super().__init__()
        self.sender = sender

    def request(self, method: str, url: str, **options: Object) -> Response:
        query = "?" + urlencode(options["params"], doseq=True) if options.get("params") else ""
        body = options.get("content") or (json.dumps(options["json"]).encode() if "json" in options else None)
        return self.sender.send(method, url + query, body)


results = check_server(Client(Provider.of_new_customer("tester.example")), seed=7644)
others = [result for result in results if result.status not in (Status.SUCCESS, Status.COMPLIANT)]
assert not others, "\n".join(f"{result.status.name} {result.id}: {result.reason}" for result in others)
titles = {kind: {result.title for result in results if result.resource_type == kind} for kind in ["User", "Group"]}
same(titles["User"], titles["Group"])
same(len(titles["User"]), 22)
print(f"scim2-tester: {dict(Counter(result.status.name for result in results))}")
