// Tests what the reader concludes from header fields.

import assert from "node:assert/strict";
import { test } from "node:test";
import { waysToLeave } from "./listFields";
import { readVerdict, type Field } from "./verdict";
import { warningFor } from "./warning";

const FROM = "From: a@bank.example";
const PASS = "Authentication-Results: mx; dkim=pass header.d=bank.example header.s=one; dmarc=none";
const CLEAN = "X-Spam-Status: No, score=0.0 tests=none";

function parse(lines: string[]): Field[] {
  return lines.map((line) => ({ name: line.split(":")[0] ?? "", value: line.slice(line.indexOf(":") + 1) }));
}

function delivered(own: string[], senders: string[] = []): Field[] {
  return parse(["Return-Path: <>", "Delivered-To: b@b.example", ...own, "Received: from a by mx", ...senders, FROM]);
}

const verdictOf = (fields: Field[]) => readVerdict(fields, ["a@bank.example"]);

void test("fields of the sender confirm nothing", () => {
  assert.ok(verdictOf(delivered([PASS])).isAuthenticated);
  const forged = [
    delivered([], [PASS, "Received: by mx with HTTP id 1"]),
    delivered(['Authentication-Results: mx; spf=none smtp.helo="x;dmarc=pass header.from=bank.example "']),
    delivered([PASS.replace("=bank", "=evilbank")]),
    delivered([PASS], ["From: b@other.example"]),
    parse([PASS, "Received: from a by mx", FROM]),
    parse(["Return-Path: <>", "Delivered-To: b@b.example", FROM, PASS, "Received: from a by mx"]),
  ];
  for (const fields of forged) assert.ok(!verdictOf(fields).isAuthenticated, JSON.stringify(fields));
});

void test("login confirms only the domain of the envelope", () => {
  const submitted = (sender: string) => parse([`Return-Path: <${sender}>`, "Delivered-To: b@b.example", "Received: by mx with HTTP id 1", FROM]);
  assert.ok(verdictOf(submitted("c@bank.example")).isAuthenticated);
  assert.ok(!verdictOf(submitted("c@b.example")).isAuthenticated);
  for (const name of ["Resent-From", "resent-sender"]) {
    assert.ok(!verdictOf([...submitted("c@bank.example"), { name, value: "c@bank.example" }]).isAuthenticated);
  }
});

void test("weightiest reason of the server is named", () => {
  const status = "X-Spam-Status: Yes, score=6.0\r\n\ttests=no-reverse-dns=1.0,\r\n\tclassifier=5.0";
  const verdict = verdictOf(delivered([status], [CLEAN]));
  const marks = { isInJunk: true, isPhishing: false, isExternal: false };
  assert.deepEqual(warningFor(verdict, marks), { kind: "junk", text: "The content resembles that of junk mail." });
  assert.equal(warningFor(verdict, { ...marks, isInJunk: false }), undefined);
  const failed = verdictOf(delivered(["X-Spam-Status: No, tests=dmarc-fail-unenforced=1.0"], [PASS, CLEAN]));
  assert.equal(warningFor(failed, { ...marks, isInJunk: false })?.kind, "forged");
});

void test("one click needs a signature over both fields", () => {
  const list = ["List-Unsubscribe: <mailto:u@a.example>, <https://a.example/u>", "List-Unsubscribe-Post: List-Unsubscribe=One-Click"];
  const signature = (names: string) => `DKIM-Signature: v=1; d=bank.example; s=one; h=from:${names}`;
  const covering = signature("List-Unsubscribe : List-Unsubscribe-Post");
  const oneClick = (own: string[], senders: string[]) => {
    const fields = delivered(own, senders);
    return waysToLeave(fields, verdictOf(fields))?.oneClick;
  };
  assert.equal(oneClick([PASS], [covering, ...list]), "https://a.example/u");
  assert.equal(oneClick(list, []), "https://a.example/u");
  assert.equal(oneClick([], [PASS, covering, ...list]), undefined);
  assert.equal(oneClick([PASS], [covering, signature("to"), ...list]), undefined);
  assert.equal(oneClick([PASS], ["List-Unsubscribe: <https://evil.example/>", covering, ...list]), undefined);
});

void test("request by mail goes to one address", () => {
  const mailto = (url: string) => {
    const fields = delivered([], [`List-Unsubscribe: <${url}>`]);
    return waysToLeave(fields, verdictOf(fields))?.mailto;
  };
  assert.equal(mailto("mailto:u@a.example?subject=leave"), "mailto:u@a.example?subject=leave");
  for (const url of ["mailto:u@a.example,v@a.example", "mailto:u@a.example?bcc=v@a.example"]) assert.equal(mailto(url), undefined);
});
