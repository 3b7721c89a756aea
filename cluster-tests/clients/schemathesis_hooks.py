"""Schemathesis hooks for the admin API: string formats, an extra check, and a deserializer for NDJSON."""

import json
import string

import schemathesis
from hypothesis import strategies as st
from schemathesis.generation import GenerationMode

# Half of the requests use domains and addresses that are likely to exist. The run also deletes and recreates them.
label = st.text(string.ascii_lowercase + string.digits, min_size=1, max_size=8)
domain = st.just("example.test") | st.builds("{}.{}".format, label, st.sampled_from(["test", "example"]))
local = st.sampled_from(["ann", "bob", "all", "news"]) | st.text(string.ascii_letters + string.digits + "+-_'", min_size=1)
schemathesis.openapi.format("idn-hostname", domain)
schemathesis.openapi.format("host-port", domain | st.builds("{}:{}".format, domain, st.integers(1, 65535)))
schemathesis.openapi.format("age-limit", label.map("{}=30".format))
schemathesis.openapi.format("mail-rule", domain.map("accept sender {}".format) | label.map("refuse attachment .{}".format))
schemathesis.openapi.format("idn-email", st.builds("{}@{}".format, local.filter(lambda text: len(text) <= 64), domain))


@schemathesis.check
def form_is_accepted(ctx, response, case):
    """Checks that the server can parse the path and query of every request that matches the schema."""
    is_valid = case.meta is not None and case.meta.generation.mode == GenerationMode.POSITIVE
    if is_valid and response.status_code == 400:
        message = response.json()["error"]["message"]
        assert not message.endswith(("(in the path)", "(in the query)")), message


@schemathesis.deserializer("application/x-ndjson")
def last_line(ctx, response):
    """Returns the last line of the response, which is the result or an error. Each line is a JSON document."""
    return [json.loads(line) for line in response.text.rstrip("\n").split("\n")][-1]
