"""Reads a message from standard input as a recipient's program would, and prints its text and its HTML as JSON."""

import base64
import email
import email.policy
import json
import sys

message = email.message_from_binary_file(sys.stdin.buffer, policy=email.policy.default)
html = message.get_body(("html",)).get_content()
for part in message.walk():
    if part["Content-ID"]:
        url = f"data:{part.get_content_type()};base64,{base64.b64encode(part.get_payload(decode=True)).decode()}"
        html = html.replace(f'"cid:{part["Content-ID"].strip("<>")}"', f'"{url}"')
json.dump({"text": message.get_body(("plain",)).get_content(), "html": html}, sys.stdout)
