import assert from "node:assert/strict";
import { test } from "node:test";
import { type Message, flagsOf } from "./message";
import { keywordsFor, returnTime, withoutSnooze } from "./snooze_keywords";

const withKeywords = (keywords: string[]): Message => ({ id: "a", threadId: "t", mailboxIds: {}, receivedAt: "", keywords: flagsOf(keywords, true) });

test("keywords state the minute of a return", () => {
  const time = new Date("2027-02-01T08:05:00Z");
  const keywords = keywordsFor(time);
  assert.deepEqual(keywords, ["$snooze-year-2027", "$snooze-month-02", "$snooze-day-01", "$snooze-hour-08", "$snooze-minute-05"]);
  assert.deepEqual(returnTime(withKeywords(keywords)), time);
  assert.equal(returnTime(withKeywords(keywords.slice(0, -1))), undefined);
  assert.deepEqual(withoutSnooze(withKeywords(["$seen", "$new", ...keywords])), flagsOf(["$new", ...keywords], false));
});
