// The Node package imapflow: special-use folders, append, search, parts, flags, move, and updates during IDLE.
//
// Arguments: IMAPS port, CA file, login, password.

import assert from "node:assert/strict";
import { webcrypto } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

// imapflow needs this global, which Node.js 18 (Debian 12) lacks.
globalThis.crypto ??= webcrypto;

// Unlike `import`, `require` finds packages by NODE_PATH.
const { ImapFlow } = createRequire(import.meta.url)("imapflow");
const [port, authority, user, pass] = process.argv.slice(2);

async function connect(qresync) {
    const client = new ImapFlow({
        host: "localhost",
        port: Number(port),
        secure: true,
        tls: { ca: readFileSync(authority) },
        auth: { user, pass },
        logger: false,
        qresync,
    });
    await client.connect();
    return client;
}

const client = await connect(true);
const other = await connect(false);
const folders = await client.list({ statusQuery: { messages: true, unseen: true } });
assert.equal(folders.find((folder) => folder.specialUse === "\\Sent")?.path, "Sent");
assert.equal(folders.find((folder) => folder.path === "INBOX")?.status.messages, 0);
await client.mailboxCreate("Grüße/Zürich");

const text = [
    "From: Ann <ann@example.test>",
    "Subject: two parts",
    "Content-Type: multipart/mixed; boundary=b",
    "",
    "--b",
    "Content-Type: text/plain; charset=utf-8",
    "Content-Transfer-Encoding: base64",
    "",
    Buffer.from("Grüße").toString("base64"),
    "--b",
    "Content-Type: application/octet-stream; name=a.bin",
    "Content-Disposition: attachment; filename=a.bin",
    "",
    "0123456789",
    "--b--",
    "",
].join("\r\n");
const { uid } = await client.append("INBOX", text, ["\\Seen"], new Date("2026-01-02T03:04:05Z"));
assert.equal(uid, 1);

const lock = await client.getMailboxLock("INBOX");
assert.equal(client.mailbox.exists, 1);
const message = await client.fetchOne("1", { envelope: true, bodyStructure: true, flags: true, internalDate: true, threadId: true });
assert.equal(message.envelope.from[0].address, "ann@example.test");
assert.equal(new Date(message.internalDate).toISOString(), "2026-01-02T03:04:05.000Z");
assert.equal(message.bodyStructure.childNodes[1].dispositionParameters.filename, "a.bin");
const { content } = await client.download("1", "1");
assert.equal((await content.toArray()).join(""), "Grüße");
assert.deepEqual(await client.search({ subject: "two parts", seen: true }, { uid: true }), [1]);

const news = once(client, "exists");
const waits = client.idle();
await other.append("INBOX", "Subject: second\r\n\r\nHello\r\n");
assert.equal((await news)[0].count, 2);
const changed = once(client, "flags");
await other.mailboxOpen("INBOX");
await other.messageFlagsAdd("2", ["\\Flagged"]);
assert.ok((await changed)[0].flags.has("\\Flagged"));

await client.messageMove("1", "Grüße/Zürich");
await waits;
assert.equal(client.mailbox.exists, 1);
assert.equal((await client.status("Grüße/Zürich", { messages: true })).messages, 1);
await client.messageDelete("1:*");
assert.deepEqual(await client.search({ all: true }), []);
lock.release();
await Promise.all([client.logout(), other.logout()]);
