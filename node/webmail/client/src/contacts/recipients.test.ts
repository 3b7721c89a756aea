// Lists of recipients as they are typed and pasted.

import assert from "node:assert/strict";
import { test } from "node:test";

import { formatRecipient, isComplete, isValidAddress, parseRecipients } from "./recipients";

const read = (text: string) => parseRecipients(text).map(({ name, email }) => `${name ?? ""}|${email}`);

test("lists of mail programs are read", () => {
  assert.deepEqual(read('"Doe, John" <j@a.test>, b@a.test'), ["Doe, John|j@a.test", "|b@a.test"]);
  assert.deepEqual(read("Doe, John <j@a.test>; 'Roe' <r@a.test>;"), ["Doe, John|j@a.test", "Roe|r@a.test"]);
  assert.deepEqual(read("To: Ann [mailto:a@a.test] b@a.test (Bob)"), ["Ann|a@a.test", "Bob|b@a.test"]);
  assert.deepEqual(read("a@a.test <a@a.test> 'b@a.test' o'neil@a.test."), ["|a@a.test", "|b@a.test", "|o'neil@a.test"]);
  assert.deepEqual(read("Ann (Sales) <a@a.test>,\r\n A@A.test"), ["Ann (Sales)|a@a.test"]);
});

test("Chinese punctuation separates and brackets", () => {
  assert.deepEqual(read("张三＜z@a.test＞；李四（l＠a.test）、w@a.test，"), ["张三|z@a.test", "李四|l@a.test", "|w@a.test"]);
});

test("rows of a spreadsheet are read", () => {
  const rows = "1\tAnn\tArcher\ta@a.test\t555 0100\nb@a.test\tBob\tSales\nc@a.test\td@a.test\n";
  assert.deepEqual(read(rows), ["Ann Archer|a@a.test", "Bob|b@a.test", "|c@a.test", "|d@a.test"]);
});

test("text without an address stays, and is invalid", () => {
  assert.deepEqual(read('ann, b@a.test, c@, "d'), ["|ann", "|b@a.test", "|c@", '|" d']);
  for (const text of ["ann", "c@", "a@b", "a..b@a.test", "a b@a.test", "a@-b.test", `${"a".repeat(250)}@a.test`]) {
    assert.equal(isValidAddress(text), false, text);
  }
  assert.ok(isValidAddress("用户+x@例子.中国"));
});

test("a formatted recipient is read again", () => {
  for (const name of [null, "Ann", 'A "B", <c@d.test> \\', "Re: x"]) {
    const recipient = { name, email: "a@a.test" };
    assert.deepEqual(parseRecipients(formatRecipient(recipient)), [recipient]);
  }
});

test("a separator completes, unless it is quoted", () => {
  assert.deepEqual(["ann,", "a@a.test ", "张，", '"Doe,', "Ann ", '"a,b" <a@a.test>;'].map(isComplete), [true, true, true, false, false, true]);
});
