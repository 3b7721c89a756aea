// Zones, durations, and the search for a free time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { nextFreeTime } from "./free-time";
import { daysOfView } from "./place";
import { HOUR, MINUTE, durationText, isDay, parseDuration, spanOf, startOfMonth, toInstant, toLocal } from "./time";

const BERLIN = "Europe/Berlin";
const utc = (local: string, zone: string) => new Date(toInstant(local, zone)).toISOString().slice(0, 16);

test("skipped and repeated times have the earlier offset", () => {
  assert.equal(utc("2027-03-28T02:30:00", BERLIN), "2027-03-28T01:30");
  assert.equal(utc("2027-03-28T03:00:00", BERLIN), "2027-03-28T01:00");
  assert.equal(utc("2027-10-31T02:30:00", BERLIN), "2027-10-31T00:30");
  assert.equal(utc("2027-11-07T01:30:00", "America/New_York"), "2027-11-07T05:30");
  assert.equal(utc("2027-01-01T00:00:00", "Asia/Kathmandu"), "2026-12-31T18:15");
  assert.equal(toLocal(Date.parse("2027-10-31T01:30:00Z"), BERLIN), "2027-10-31T02:30:00");
});

test("a day of a duration follows the clocks, and an hour does not", () => {
  const hours = (duration: string) => {
    const { start, end } = spanOf({ start: "2027-03-27T12:00:00", timeZone: BERLIN, duration });
    return (end - start) / HOUR;
  };
  assert.deepEqual(["P1D", "PT24H", "P1DT1H", "nonsense"].map(hours), [23, 24, 24, 0]);
});

test("whole days ignore the event's zone", () => {
  const { start, end } = spanOf({ start: "2027-03-28T00:00:00", timeZone: "Pacific/Auckland", duration: "P2D", showWithoutTime: true });
  assert.deepEqual([toLocal(start), toLocal(end)], ["2027-03-28T00:00:00", "2027-03-30T00:00:00"]);
});

test("durations are read as they were written", () => {
  for (const ms of [0, 5000, -15 * MINUTE, HOUR + 1000, 49.5 * HOUR]) assert.deepEqual(parseDuration(durationText(ms)), { days: 0, ms });
  assert.deepEqual(parseDuration("-P1W"), { days: -7, ms: 0 });
});

test("views cover whole weeks", () => {
  assert.deepEqual(daysOfView("month", "2027-08-31", 1), ["2027-07-26", "2027-09-06"]);
  assert.deepEqual(daysOfView("week", "2027-08-01", 0), ["2027-08-01", "2027-08-08"]);
  assert.equal(startOfMonth("2027-01-31", 1), "2027-02-01");
  assert.deepEqual(["2027-02-28", "2027-02-30", "0002-01-01", "soon"].map(isDay), [true, false, false, false]);
});

test("the next free time skips busy times, the evening and the weekend", () => {
  const span = (start: string, end: string) => ({ start: toInstant(`2027-06-${start}:00`), end: toInstant(`2027-06-${end}:00`) });
  const wanted = span("04T15:00", "04T16:00");
  assert.deepEqual(nextFreeTime([span("04T15:30", "04T16:10")], wanted, 0), span("04T16:30", "04T17:30"));
  assert.deepEqual(nextFreeTime([span("04T15:00", "04T17:30")], wanted, 0), span("07T09:00", "07T10:00"));
  assert.equal(nextFreeTime([span("01T00:00", "30T00:00")], wanted, 0), undefined);
});
