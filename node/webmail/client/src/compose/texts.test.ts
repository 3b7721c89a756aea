// Tests of mailto: URLs, of mentioned attachments, of the removal of Bcc, and of the times for sending later.

import assert from "node:assert/strict";
import { test } from "node:test";
import { toLocal } from "../core";
import { withoutBlindCopies } from "./blind-copies";
import { suggestedTimes } from "./later";
import { parseMailto } from "./mailto";
import { showLanguage } from "../core";
import { mentionsAttachment, ownWords } from "./mentions";

test("a mailto URL gives recipients, subject and text", () => {
  const mail = parseMailto("MAILTO:a+x@x.test,b@x.test?Cc=c@x.test&to=d@x.test&subject=1+1=2%0D%0ABcc:%20e&body=a%0D%0Ab&attach=/etc/passwd");
  assert.deepEqual(mail.to.map(({ email }) => email), ["a+x@x.test", "b@x.test", "d@x.test"]);
  assert.deepEqual([mail.cc.length, mail.bcc, mail.subject, mail.text], [1, [], "1+1=2 Bcc: e", "a\nb"]);
  assert.equal(parseMailto("mailto:?subject=100%").subject, "100%");
  assert.deepEqual(parseMailto("https://x.test/a@x.test").to, []);
});

test("only the user's own words announce an attachment", () => {
  for (const text of ["See the attached file", "I’ll attach it", "请查收附件"]) assert.ok(mentionsAttachment(ownWords(text)), text);
  for (const text of ["Thanks\n> see attached", "Thanks\n-- \nAny attachments are private", "The attaché"]) {
    assert.ok(!mentionsAttachment(ownWords(text)), text);
  }
});

test("Bcc is removed from the header only", async () => {
  const message = new Blob(["To: a@x\r\nBCC: b@x,\r\n c@x\r\nSubject: é\r\n more\r\n\r\nBcc: text\r\n"]);
  assert.equal(await (await withoutBlindCopies(message)).text(), "To: a@x\r\nSubject: é\r\n more\r\n\r\nBcc: text\r\n");
});

test("Monday morning is never today", () => {
  const monday = (day: number) => toLocal(suggestedTimes(new Date(2024, 0, day, 7)).monday.getTime()).slice(0, 16);
  assert.deepEqual([monday(1), monday(7)], ["2024-01-08T08:00", "2024-01-08T08:00"]);
});

test("the catalogue has the words that announce an attachment", (context) => {
  showLanguage("de", { "attached, enclosed|words that announce a file": "Anhang, anbei," });
  context.after(() => showLanguage("en"));
  assert.deepEqual(["Siehe (Anhang)", "Anbei der Plan", "Kein Zusammenhang"].map(mentionsAttachment), [true, true, false]);
  showLanguage("ja", { "attached, enclosed|words that announce a file": "同封、添付" });
  assert.ok(mentionsAttachment("資料を添付します"));
});
