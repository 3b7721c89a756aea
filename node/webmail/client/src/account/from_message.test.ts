import assert from "node:assert/strict";
import { test } from "node:test";
import { type Sample, blockable, conditionsOf, folderNames } from "./from_message";

const OWN = "ann@mail.example.org";
const addresses = (...all: string[]) => all.map((email) => ({ name: null, email }));
const texts = (message: Partial<Sample>) =>
  conditionsOf({ from: null, to: null, cc: null, subject: null, headers: [], ...message }, OWN).map(({ field, comparison, value }) => `${field} ${comparison} ${value}`);

test("a list comes before its author", () => {
  const headers = [{ name: "List-ID", value: ' "News <daily>"\r\n <news.shop.example>' }];
  assert.deepEqual(texts({ headers, from: addresses("a@shop.example"), subject: "AW: Re: Offer", to: addresses("b@b.example"), cc: addresses(OWN) }), [
    "list contains <news.shop.example>",
    "from is a@shop.example",
    "subject contains Offer",
    "to is b@b.example",
    `to_or_cc is ${OWN}`,
  ]);
});

test("a text is one short line of the message", () => {
  assert.deepEqual(texts({}), []);
  assert.deepEqual(texts({ subject: "One\ttwo" }), ["subject contains One"]);
  assert.deepEqual(texts({ subject: "😀".repeat(5000) }), [`subject contains ${"😀".repeat(200)}`]);
});

test("a sender blocks only itself", () => {
  for (const local of ["*", "bank.example,a", "mailto:b"]) {
    assert.equal(blockable(`${local}@a.example`, [OWN]).address?.entry, `"${local}"@a.example`);
  }
  for (const email of ['"a" bank.example "b"@a.example', "a@com", "a@[192.0.2.1]", "nothing", ""]) assert.deepEqual(blockable(email, [OWN]), {});
});

test("own addresses and domains cannot be blocked", () => {
  for (const email of ["Ann@Mail.example.org", "ann+shop@mail.example.org"]) assert.deepEqual(blockable(email, [OWN]), {});
  for (const email of ["bob@mail.example.org", "bob@example.org"]) assert.deepEqual(Object.keys(blockable(email, [OWN])), ["address"]);
  assert.equal(blockable("bob@other-example.org", [OWN]).domain?.entry, "other-example.org");
});

test("folders have their whole names", () => {
  const inbox = { id: "a", name: "Inbox", parentId: null, role: "inbox" };
  assert.deepEqual(folderNames([{ id: "b", name: "Work", parentId: "a", role: null }, inbox]), ["INBOX", "INBOX/Work"]);
});
