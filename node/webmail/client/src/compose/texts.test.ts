// Tests of mailto: URLs, of mentioned attachments, of the removal of Bcc, and of the times for sending later.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutBlindCopies } from "./blind-copies";
import { inputValue, suggestedTimes } from "./later";
import { parseMailto } from "./mailto";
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
  const monday = (day: number) => inputValue(suggestedTimes(new Date(2024, 0, day, 7)).monday);
  assert.deepEqual([monday(1), monday(7)], ["2024-01-08T08:00", "2024-01-08T08:00"]);
});
