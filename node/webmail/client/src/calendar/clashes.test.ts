// The times of a series, and their clashes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { clashesOf, comparedFrom, spansIn } from "./clashes";
import { fromWall, wall } from "./time";
import type { EventData } from "./types";

const EVENT: EventData = { uid: "u", start: "2027-03-22T09:00:00", timeZone: "Europe/Berlin", duration: "PT1H" };
const starts = (more: Partial<EventData>, from: string) =>
  spansIn({ ...EVENT, ...more }, comparedFrom(wall(from)))?.map(({ start }) => fromWall(start).slice(5, 13));

test("occurrences follow the clocks, the count and their own changes", () => {
  const recurrenceRule = { frequency: "weekly", count: 4 };
  const recurrenceOverrides = { "2027-04-05T09:00:00": { excluded: true }, "2027-04-12T09:00:00": { start: "2027-03-24T12:00:00" } };
  assert.deepEqual(starts({ recurrenceRule, recurrenceOverrides }, "2027-01-01"), ["03-22T08", "03-24T11", "03-29T07"]);
  assert.deepEqual(starts({ recurrenceRule }, "2027-04-06"), ["04-12T07"]);
});

test("only the compared period is searched, and an unknown rule has no times", () => {
  assert.equal(starts({ recurrenceRule: { frequency: "daily" } }, "2040-01-01")?.length, 366);
  assert.deepEqual(starts({ recurrenceRule: { frequency: "yearly", interval: 9000 } }, "2028-01-01"), []);
  assert.equal(starts({ recurrenceRule: { frequency: "hourly" } }, "2027-01-01"), undefined);
});

test("times that only touch do not clash", () => {
  const span = (start: number, end: number) => ({ start, end });
  assert.deepEqual(clashesOf([span(1, 2), span(4, 5), span(6, 7), span(9, 10)], [span(0, 1), span(2, 3), span(4, 9)]), [span(4, 5), span(6, 7)]);
});
