// What the user's edits change in an event or a series, and what they leave alone.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Draft, changesOf, draftOf, eventOf, withStart } from "./draft";
import { WORKDAYS, newRepeat, repeatOf } from "./repeat";
import { type Edit, editScopes, editedRest, endBefore, keyOf, seriesChanges } from "./series";
import type { EventData, Rule } from "./types";

const OWNER = { name: "Ann", email: "ann@example.test" };
/** A Monday. The clocks change on the Sunday after it. */
const EVENT: EventData = { uid: "u", title: "Standup", start: "2027-03-22T09:00:00", timeZone: "Europe/Berlin", duration: "PT1H" };

type Change = (draft: Draft) => Partial<Draft>;

const movedTo = (start: string): Change => (draft) => withStart(draft, start);
const seriesOf = (recurrenceRule: Rule, more: Partial<EventData> = {}): EventData => ({ ...EVENT, recurrenceRule, ...more });

function changed(event: EventData, change: Change) {
  const before = draftOf(event);
  return changesOf(event, before, { ...before, ...change(before) }, OWNER);
}

function editOf(series: EventData, key: string, change: Change): Edit {
  const before = draftOf({ ...series, start: key, ...series.recurrenceOverrides?.[key] }, series);
  return { key, before, after: { ...before, ...change(before) } };
}

const changedAll = (series: EventData, key: string, change: Change) => seriesChanges(series, editOf(series, key, change), OWNER);

test("a new title changes no time", () => {
  const kinds = [
    { start: "2027-03-28T02:30:00" },
    { start: "2027-10-31T02:30:17", duration: "PT1H" },
    { timeZone: null },
    { duration: "P1DT2H", endTimeZone: "Asia/Tokyo" },
    { start: "2027-03-28T00:00:00", timeZone: null, showWithoutTime: true, duration: "P1W" },
  ];
  for (const kind of kinds) assert.deepEqual(changed({ ...EVENT, ...kind }, () => ({ title: "New" })), { title: "New" });
});

test("a move keeps the zone and the length", () => {
  assert.deepEqual(changed(EVENT, movedTo("2027-03-28T01:30:00")), { start: "2027-03-28T01:30:00" });
  assert.deepEqual(changed({ ...EVENT, timeZone: null }, movedTo("2027-06-01T10:00:00")), { start: "2027-06-01T10:00:00" });
  const days = { ...EVENT, start: "2027-03-22T00:00:00", timeZone: null, showWithoutTime: true, duration: "P2D" };
  assert.deepEqual(changed(days, movedTo("2027-03-27T00:00:00")), { start: "2027-03-27T00:00:00" });
});

test("an event of whole days has no zone", () => {
  const changes = changed(EVENT, () => ({ isAllDay: true, zone: null, start: "2027-03-22T00:00:00", end: "2027-03-24T00:00:00" }));
  assert.deepEqual(changes, { start: "2027-03-22T00:00:00", showWithoutTime: true, timeZone: null, duration: "P2D" });
});

test("other alerts, places and answers stay", () => {
  const bob = { calendarAddress: "mailto:bob@example.test", participationStatus: "accepted" } as const;
  const event = {
    ...EVENT,
    alerts: { a: { trigger: { offset: "-PT5M" } }, b: { trigger: { offset: "-P1D" } } },
    locations: { x: { name: "Hall" }, y: { name: "Roof" } },
    mainLocationId: "y",
    organizerCalendarAddress: "mailto:ann@example.test",
    participants: { ann: { calendarAddress: "mailto:ann@example.test" }, bob },
  };
  const guest = { name: null, email: "Zoe@example.test" };
  const changes = changed(event, ({ guests }) => ({ reminder: null, place: "Yard", guests: [...guests, guest] }));
  assert.deepEqual(changes.alerts, { b: event.alerts.b });
  assert.deepEqual(changes.locations, { x: { name: "Hall" }, y: { name: "Yard" } });
  assert.equal(changes.participants?.bob, bob);
  assert.equal(Object.values(changes.participants ?? {}).at(-1)?.calendarAddress, "mailto:zoe@example.test");
  assert.deepEqual(changed(event, () => ({ guests: [] })), { participants: null });
});

test("a new series begins on a day of its rule", () => {
  const saturday = withStart(draftOf(EVENT), "2027-03-27T09:00:00");
  const event = eventOf("u", { ...draftOf(EVENT), ...saturday, repeat: { ...newRepeat("weekly"), days: WORKDAYS } }, OWNER);
  assert.deepEqual([event.start, event.duration, event.timeZone], ["2027-03-29T09:00:00", "PT1H", "Europe/Berlin"]);
});

test("rules of other programs are read or kept", () => {
  assert.equal(repeatOf({ frequency: "monthly", byDay: [{ day: "mo" }], bySetPosition: [4] }, EVENT.start)?.monthly, "nth");
  assert.equal(repeatOf({ frequency: "yearly", byMonth: ["3"], byMonthDay: [22] }, EVENT.start)?.frequency, "yearly");
  assert.equal(repeatOf({ frequency: "daily", until: "2027-04-01T08:59:59" }, EVENT.start)?.until, "2027-03-31");
  const strange: Rule[] = [
    { frequency: "monthly", byMonthDay: [1, 22] },
    { frequency: "yearly", byMonthDay: [22] },
    { frequency: "weekly", byHour: [9, 15] },
    { frequency: "hourly" },
  ];
  for (const rule of strange) {
    assert.equal(draftOf(seriesOf(rule)).repeat, "kept");
    assert.deepEqual(changedAll(seriesOf(rule), EVENT.start, () => ({ title: "New" })), { title: "New" });
    assert.deepEqual(editScopes(seriesOf(rule), editOf(seriesOf(rule), EVENT.start, movedTo("2027-03-23T09:00:00"))), ["this"]);
  }
});

const EXCEPTIONS = { "2027-03-29T09:00:00": { excluded: true }, "2027-04-12T09:00:00": { start: "2027-04-13T15:00:00" } };

test("a later time for all keeps the exceptions and the last occurrence", () => {
  const series = seriesOf({ frequency: "weekly", until: "2027-04-19T09:00:00" }, { recurrenceOverrides: EXCEPTIONS });
  assert.deepEqual(changedAll(series, "2027-04-05T09:00:00", movedTo("2027-04-05T10:00:00")), {
    start: "2027-03-22T10:00:00",
    recurrenceRule: { frequency: "weekly", until: "2027-04-19T23:59:59" },
    recurrenceOverrides: { "2027-03-29T10:00:00": { excluded: true }, "2027-04-12T10:00:00": { start: "2027-04-13T15:00:00" } },
  });
});

test("another weekday for all moves the rule and the exceptions", () => {
  const rule: Rule = { frequency: "weekly", byDay: [{ day: "mo" }], until: "2027-04-19T09:00:00" };
  assert.deepEqual(changedAll(seriesOf(rule, { recurrenceOverrides: EXCEPTIONS }), "2027-04-05T09:00:00", movedTo("2027-04-07T09:00:00")), {
    start: "2027-03-24T09:00:00",
    recurrenceRule: { frequency: "weekly", until: "2027-04-21T23:59:59" },
    recurrenceOverrides: { "2027-03-31T09:00:00": { excluded: true }, "2027-04-14T09:00:00": { start: "2027-04-13T15:00:00" } },
  });
});

test("a monthly series moves to the nth weekday of each month", () => {
  const recurrenceOverrides = { "2027-06-28T09:00:00": { excluded: true } };
  const series = seriesOf({ frequency: "monthly", byDay: [{ day: "mo", nthOfPeriod: 4 }] }, { recurrenceOverrides });
  assert.deepEqual(changedAll(series, "2027-04-26T09:00:00", movedTo("2027-04-27T09:00:00")), {
    start: "2027-03-23T09:00:00",
    recurrenceRule: { frequency: "monthly", byDay: [{ day: "tu", nthOfPeriod: 4 }] },
    recurrenceOverrides: { "2027-06-22T09:00:00": { excluded: true } },
  });
});

test("editing all from a moved occurrence moves nothing", () => {
  const series = seriesOf({ frequency: "weekly" }, { recurrenceOverrides: { "2027-04-12T09:00:00": { start: "2027-04-13T15:00:00", title: "Own" } } });
  assert.deepEqual(changedAll(series, "2027-04-12T09:00:00", () => ({ title: "New" })), {
    title: "New",
    recurrenceOverrides: { "2027-04-12T09:00:00": { start: "2027-04-13T15:00:00" } },
  });
});

test("a new rule drops only the exceptions that it no longer has", () => {
  const recurrenceOverrides = { ...EXCEPTIONS, "2027-04-05T09:00:00": { title: "Own" }, "2027-04-08T09:00:00": {} };
  const change = () => ({ repeat: { ...newRepeat("weekly"), interval: 2 } });
  assert.deepEqual(changedAll(seriesOf({ frequency: "weekly" }, { recurrenceOverrides }), EVENT.start, change), {
    recurrenceRule: { frequency: "weekly", interval: 2 },
    recurrenceOverrides: { "2027-04-05T09:00:00": { title: "Own" }, "2027-04-08T09:00:00": {} },
  });
});

test("a split shares out the count and the exceptions", () => {
  const series = seriesOf({ frequency: "weekly", count: 6 }, { recurrenceOverrides: EXCEPTIONS });
  const key = "2027-04-05T09:00:00";
  assert.deepEqual(endBefore(series, key), {
    recurrenceRule: { frequency: "weekly", until: "2027-04-05T08:59:59" },
    recurrenceOverrides: { "2027-03-29T09:00:00": { excluded: true } },
  });
  const rest = editedRest(series, editOf(series, key, movedTo("2027-04-06T11:00:00")), OWNER);
  assert.notEqual(rest.uid, series.uid);
  assert.deepEqual([rest.start, rest.recurrenceRule], ["2027-04-06T11:00:00", { frequency: "weekly", count: 4 }]);
  assert.deepEqual(rest.recurrenceOverrides, { "2027-04-13T11:00:00": { start: "2027-04-13T15:00:00" } });
});

const HOLIDAY = { start: "2027-03-22T00:00:00", timeZone: null, showWithoutTime: true, duration: "P1D" };

test("a series of whole days is split at midnight", () => {
  const series = seriesOf({ frequency: "daily", until: "2027-03-30T00:00:00" }, HOLIDAY);
  const key = "2027-03-28T00:00:00";
  assert.equal(endBefore(series, key).recurrenceRule?.until, "2027-03-27T23:59:59");
  const { start, duration, showWithoutTime, recurrenceRule } = editedRest(series, editOf(series, key, movedTo("2027-03-29T00:00:00")), OWNER);
  assert.deepEqual([start, duration, showWithoutTime, recurrenceRule?.until], ["2027-03-29T00:00:00", "P1D", true, "2027-03-31T23:59:59"]);
});

test("a series of whole days that gets a time keeps its exceptions and its last day", () => {
  const recurrenceOverrides = { "2027-03-29T00:00:00": { excluded: true } };
  const series = seriesOf({ frequency: "weekly", until: "2027-04-05T00:00:00" }, { ...HOLIDAY, recurrenceOverrides });
  const timed = () => ({ isAllDay: false, zone: "Europe/Berlin", start: "2027-03-22T09:00:00", end: "2027-03-22T10:00:00" });
  assert.deepEqual(changedAll(series, series.start, timed), {
    start: "2027-03-22T09:00:00",
    showWithoutTime: null,
    timeZone: "Europe/Berlin",
    duration: "PT1H",
    recurrenceRule: { frequency: "weekly", until: "2027-04-05T23:59:59" },
    recurrenceOverrides: { "2027-03-29T09:00:00": { excluded: true } },
  });
});

test("an end that stands for none does not move", () => {
  const series = seriesOf({ frequency: "weekly", until: "4500-12-31T23:59:59" });
  assert.deepEqual(changedAll(series, EVENT.start, movedTo("2027-03-23T09:00:00")), { start: "2027-03-23T09:00:00" });
});

test("the guests answer the rest of a split series anew", () => {
  const participants = { zoe: { calendarAddress: "mailto:zoe@partner.test", participationStatus: "accepted" } };
  const recurrenceOverrides = { "2027-04-05T09:00:00": { "participants/zoe/participationStatus": "declined" } };
  const series = seriesOf({ frequency: "weekly" }, { participants, recurrenceOverrides });
  const rest = editedRest(series, editOf(series, "2027-03-29T09:00:00", () => ({ title: "New" })), OWNER);
  assert.equal(rest.participants?.zoe?.participationStatus, "needs-action");
  assert.deepEqual(rest.recurrenceOverrides, { "2027-04-05T09:00:00": {} });
});

test("only the scopes that can be applied are offered", () => {
  const series = seriesOf({ frequency: "weekly", byDay: [{ day: "mo" }, { day: "we" }] });
  const scopes = (key: string, change: Change) => editScopes(series, editOf(series, key, change));
  assert.deepEqual(scopes(EVENT.start, () => ({ title: "New" })), ["this", "all"]);
  assert.deepEqual(scopes("2027-03-24T09:00:00", () => ({ isPrivate: true })), ["following", "all"]);
  assert.deepEqual(scopes("2027-03-24T09:00:00", movedTo("2027-03-25T09:00:00")), ["this"]);
});

test("an occurrence's id in UTC names its local key", () => {
  assert.equal(keyOf({ ...EVENT, recurrenceId: "2027-03-29T07:00:00", recurrenceIdTimeZone: "Etc/UTC" }, EVENT), "2027-03-29T09:00:00");
});

test("a guest that becomes optional keeps its answer", () => {
  const bob = { calendarAddress: "mailto:bob@example.test", roles: { required: true }, participationStatus: "accepted" };
  const meeting = { ...EVENT, organizerCalendarAddress: `mailto:${OWNER.email}`, participants: { bob } };
  const { participants } = changed(meeting, ({ guests }) => ({ guests: [], optionalGuests: guests }));
  assert.deepEqual(participants?.bob, { ...bob, roles: { optional: true } });
});
