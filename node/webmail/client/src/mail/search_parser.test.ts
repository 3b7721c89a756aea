// Tests of the search's syntax and of its suggestions.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SearchError } from "./search_operators";
import { parseSearch } from "./search_parser";
import { suggestionsFor } from "./suggestions";

const FOLDERS = new Map([["inbox", "M1"], ["old mail", "M2"]]);
const context = { now: new Date(2024, 2, 31, 12), address: "ann@example.org", findFolder: (name: string) => FOLDERS.get(name.toLowerCase()) };
const filterOf = (text: string) => parseSearch(text, context).filter;
const all = (...conditions: unknown[]) => ({ operator: "AND", conditions });
const any = (...conditions: unknown[]) => ({ operator: "OR", conditions });
const not = (condition: unknown) => ({ operator: "NOT", conditions: [condition] });
const local = (year: number, month: number, day: number, hour = 0) => new Date(year, month - 1, day, hour).toISOString().replace(".000", "");

test("words and phrases must all match", () => {
  assert.deepEqual(filterOf(' plan AND "second quarter" '), all({ text: "plan" }, { text: '"second quarter"' }));
  assert.deepEqual(filterOf('"never closed'), { text: '"never closed"' });
  assert.deepEqual(filterOf('5" a\\b'), all({ text: '"5\\""' }, { text: "a\\b" }));
});

test("operators become their conditions", () => {
  const cases = {
    "From:bob": { from: "bob" },
    "from: bob": { from: "bob" },
    "to:me": { to: "ann@example.org" },
    "cc:carol@example.org": { cc: "carol@example.org" },
    'subject:"a b"': { subject: '"a b"' },
    "body:re:x": { body: "re:x" },
    "has:attachment": { hasAttachment: true },
    "filename:inv.pdf": { fileName: "inv.pdf" },
    "is:unread": { notKeyword: "$seen" },
    "is:read": { hasKeyword: "$seen" },
    "is:flagged": { hasKeyword: "$flagged" },
    'in:"Old mail"': { inMailbox: "M2" },
    "in:anywhere": {},
    "before:2024-02-29": { before: local(2024, 2, 29) },
    "after:2023/7": { after: local(2023, 7, 1) },
    "older_than:2w": { before: local(2024, 3, 17, 12) },
    "newer_than:1m": { after: local(2024, 2, 29, 12) },
    "larger:1.5M": { minSize: 1_572_865 },
    "smaller:2kb": { maxSize: 2048 },
    "smaller:10000000": { maxSize: 10_000_000 },
  };
  for (const [text, condition] of Object.entries(cases)) assert.deepEqual(filterOf(text), condition, text);
});

test("OR binds its neighbours, and a minus excludes", () => {
  assert.deepEqual(filterOf("a b OR c -d"), all({ text: "a" }, any({ text: "b" }, { text: "c" }), not({ text: "d" })));
  assert.deepEqual(filterOf("-from:(a OR b) c"), all(not(any({ from: "a" }, { from: "b" })), { text: "c" }));
  assert.deepEqual(filterOf("(a b) OR c)"), any(all({ text: "a" }, { text: "b" }), { text: "c" }));
  assert.deepEqual(filterOf('e-mail or "OR"'), all({ text: "e-mail" }, { text: "or" }, { text: "OR" }));
});

test("Chinese text and punctuation work", () => {
  assert.deepEqual(filterOf("from：张三\u3000“季度 报告”"), all({ from: "张三" }, { text: '"季度 报告"' }));
  assert.deepEqual(filterOf("主题：（发票 OR 收据）"), any({ subject: "发票" }, { subject: "收据" }));
  assert.deepEqual(filterOf("通知：会议"), { text: "通知：会议" });
  assert.deepEqual(filterOf("after：２０２４年3月4日"), { after: local(2024, 3, 4) });
});

test("colons of ordinary text are no operators", () => {
  for (const text of ["10:30", "Re:plan", "Note:", "https://example.org/a", "C:\\temp"]) assert.deepEqual(filterOf(text), { text });
});

test("a mistake is explained", () => {
  const cases = {
    "form:bob": /no operator “.form.:”/,
    "constructor:x": /no operator/,
    "from:": /needs a value/,
    'subject:""': /needs a value/,
    "is:big": /unread, read/,
    "has:wings": /attachment/,
    "in:nowhere": /no folder/,
    "before:2023-02-29": /not a date/,
    "after:yesterday": /not a date/,
    "older_than:3": /not a period/,
    "larger:much": /not a size/,
    "a OR": /each side/,
    "OR a": /each side/,
    ["(".repeat(5000)]: /too complex/,
  };
  for (const [text, message] of Object.entries(cases)) {
    assert.throws(() => filterOf(text), (error) => error instanceof SearchError && message.test(error.message), text);
  }
});

test("only searches for words get snippets", () => {
  assert.deepEqual(["plan", "body:plan", "from:bob is:unread"].map((text) => parseSearch(text, context).hasText), [true, true, false]);
});

test("suggestions complete the last word", () => {
  const texts = (text: string) => suggestionsFor(text, () => ["Inbox", "Old mail"]).map((one) => one.text);
  assert.deepEqual(texts("plan -fr"), ["plan -from:"]);
  assert.deepEqual(texts("is：u"), ["is:unread "]);
  assert.deepEqual(texts("in:ol"), ['in:"Old mail" ']);
  assert.ok(texts("").includes("from:"));
  for (const text of ["plan ", '"a fr', "from:bob", "e-fr"]) assert.deepEqual(texts(text), [], text);
});
