// Tests what the reader says of signed and encrypted mail, the names of files, and their charsets.

import assert from "node:assert/strict";
import { test } from "node:test";
import { defaultFileName } from "../core/file_types";
import { hiddenParts } from "../core/jmap/parts";
import type { EmailBodyPart } from "../core";
import { decodeText } from "./charset";
import { protectionOf } from "./protection";
import { uniqueNames } from "./zip";

const part = (type: string, name: string | null = null, subParts: EmailBodyPart[] | null = null): EmailBodyPart => ({
  partId: name ?? type, blobId: "B", size: 1, name, type, charset: null, disposition: null, cid: null, subParts,
});
const multipart = (subtype: string, ...parts: EmailBodyPart[]) => part(`multipart/${subtype}`, null, parts);

void test("signatures are named and hidden, but those of files are files", () => {
  const text = part("text/plain");
  const signed = multipart("signed", text, part("application/pgp-signature", "OpenPGP_signature"));
  for (const [bodyStructure, protection, hidden] of [
    [signed, "signed", ["OpenPGP_signature"]],
    [multipart("mixed", signed, part("text/html")), "partlySigned", ["OpenPGP_signature"]],
    [multipart("mixed", text, part("application/octet-stream", "smime.p7s")), "signed", ["smime.p7s"]],
    [multipart("mixed", text, part("application/pgp-signature", "release.tar.asc")), undefined, []],
    [multipart("mixed", text, part("application/pkcs7-mime", "invoice.pdf.p7m")), undefined, []],
    [multipart("signed", text, part("application/pkcs7-signature"), part("application/pdf", "terms.pdf")), "signed", ["application/pkcs7-signature"]],
    [part("application/x-pkcs7-mime"), "encrypted", []],
    [multipart("encrypted", part("application/pgp-encrypted"), part("application/octet-stream")), "encrypted", ["application/pgp-encrypted"]],
  ] as const) {
    assert.equal(protectionOf({ bodyStructure, bodyValues: {} }), protection);
    assert.deepEqual([...hiddenParts(bodyStructure)], hidden);
  }
});

void test("names in an archive are safe and unique", () => {
  const names = ["a.pdf", "A.PDF", "a (2).pdf", "../../etc/passwd", "C:\\x.exe. ", "nul.txt", "..", `${"报".repeat(200)}.docx`];
  const expected = ["a.pdf", "A (2).PDF", "a (2) (2).pdf", "_.._etc_passwd", "C__x.exe", "_nul.txt", "_", `${"报".repeat(66)}.docx`];
  assert.deepEqual(uniqueNames(names), expected);
});

void test("a file without a name gets the extension of its type", () => {
  const types = ["application/pdf", "image/png", "text/csv", "text/x-vcard", "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", "a/b"];
  assert.deepEqual(types.map(defaultFileName), ["pdf", "png", "csv", "vcf", "xlsx", "bin"].map((extension) => `Attachment.${extension}`));
});

void test("a text file is read in the charset that it has", () => {
  for (const [hex, charset, language, text] of [
    ["4dfc6c6c6572", "us-ascii", "de", "Müller"],
    ["4dfc6c6c6572", "UTF-8", "en", "Müller"],
    ["4dc3bc6cc3a4ff", null, "en", "Mülä\ufffd"],
    ["fffe4d00fc00", "iso-8859-1", "en", "Mü"],
    ["4d00fc00", "us-ascii", "en", "Mü"],
    ["feff004d00fc", null, "en", "Mü"],
    ["d6d0cec4", "us-ascii", "zh-CN", "中文"],
    ["e4e0", "windows-1251", "en", "да"],
    ["c3bc", "unknown", "en", "ü"],
  ] as const) {
    const octets = Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));
    assert.equal(decodeText(octets.buffer, charset, language), text, hex);
  }
});
