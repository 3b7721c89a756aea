// Applies the edit of one occurrence to its whole series, and splits a series at an occurrence.
// An occurrence is named by its key: the local time that the rule gives it, in the zone of the series.

import { randomId } from "../core";
import { type Draft, changesOf, detailChanges, hasNewTimes, isSame, lengthOf, timesOf } from "./draft";
import type { Opened } from "./entries";
import { type Person, isOrganizer } from "./people";
import { type Repeat, daysOf, daysUpTo, endOfDay, fallsOn, firstDayOf, lastDayOf, repeatOf, ruleOf } from "./repeat";
import { at, dayOf, daysBetween, fromWall, timeOf, toInstant, toLocal, wall } from "./time";
import type { Changes, EventData, Override, Participant, Rule } from "./types";

export type Scope = "this" | "following" | "all";

/** An edit of the occurrence `key`. */
export interface Edit {
  key: string;
  before: Draft;
  after: Draft;
}

/** Some programs write a date thousands of years away for a series without an end. Its days are not counted. */
const COUNTED_DAYS = 50 * 366;

type Overrides = [key: string, override: Override][];

const overridesOf = (series: EventData): Overrides => Object.entries(series.recurrenceOverrides ?? {});
const mapOf = (overrides: Overrides) => (overrides.length > 0 ? Object.fromEntries(overrides) : null);
const readRepeat = ({ recurrenceRule, start }: EventData) => (recurrenceRule ? repeatOf(recurrenceRule, start) : undefined);

/** Returns the last day on which a series can occur, unless it is too far away to count. */
const nearEnd = (series: EventData, repeat?: Repeat): string | undefined =>
  repeat?.until && daysBetween(series.start, repeat.until) < COUNTED_DAYS ? repeat.until : undefined;

/** Returns the key of an occurrence. Its `recurrenceId` can be in another zone than its series. */
export function keyOf(occurrence: EventData, series: EventData): string {
  const id = occurrence.recurrenceId ?? occurrence.start;
  const zone = occurrence.recurrenceIdTimeZone;
  return zone && series.timeZone && zone !== series.timeZone ? toLocal(toInstant(id, zone), series.timeZone) : id;
}

/** Returns whether the rule is known to produce an occurrence. Others are dates that were added to it. */
function isRegular(series: EventData, key: string): boolean {
  const repeat = readRepeat(series);
  if (!repeat) return Boolean(series.recurrenceRule) && !series.recurrenceOverrides?.[key];
  const day = dayOf(key);
  if (timeOf(key) !== timeOf(series.start) || key < series.start) return false;
  if (repeat.count) return daysUpTo(repeat, series.start, key).includes(day);
  return day <= (repeat.until ?? day) && fallsOn(repeat, series.start, day);
}

/** Returns the ways in which an occurrence can be deleted. */
export function deleteScopes(series: EventData, key: string): Scope[] {
  return key > series.start && isRegular(series, key) ? ["this", "following", "all"] : ["this", "all"];
}

/** Returns whether all occurrences can follow the edited one to its new start. */
function canMove(series: EventData, { key, before, after }: Edit): boolean {
  const rule = series.recurrenceRule;
  const repeat = readRepeat(series);
  if (before.start === after.start || !isSame(before.repeat, after.repeat)) return true;
  if (dayOf(before.start) !== dayOf(after.start)) return repeat?.days.length === 0 && isRegular(series, key);
  return !rule || !(rule.byHour || rule.byMinute || ["hourly", "minutely", "secondly"].includes(rule.frequency));
}

/** Returns the ways in which an edit can be applied. */
export function editScopes(series: EventData, edit: Edit): Scope[] {
  const { key, before, after } = edit;
  const isOfSeries = (["repeat", "calendarId", "isPrivate"] as const).some((name) => !isSame(before[name], after[name]));
  // How many occurrences remain is known only for the rules that the editor can express.
  const canSplit = deleteScopes(series, key).includes("following") && (readRepeat(series) || !series.recurrenceRule?.count);
  const scopes: Scope[] = isOfSeries ? [] : ["this"];
  if (!canMove(series, edit)) return scopes;
  return canSplit ? [...scopes, "following", "all"] : [...scopes, "all"];
}

/** Returns what ends a series before an occurrence. */
export function endBefore(series: EventData, key: string): Changes {
  const rule: Rule = { frequency: "daily", ...series.recurrenceRule, until: fromWall(wall(key) - 1000) };
  delete rule.count;
  return { recurrenceRule: rule, recurrenceOverrides: mapOf(overridesOf(series).filter(([other]) => other < key)) };
}

/** Returns a copy of an event that can be created. */
export function copyOf(event: EventData & { id?: string | null }): EventData {
  const copy = { ...event, id: null, isOrigin: null, baseEventId: null, method: null };
  return copy;
}

/** Returns the participants for another meeting, which the guests have not answered yet. */
function unanswered(series: EventData): EventData["participants"] {
  const reset = (one: Participant) => (isOrganizer(series, one) ? one : { ...one, participationStatus: "needs-action" });
  return series.participants && Object.fromEntries(Object.entries(series.participants).map(([id, one]) => [id, reset(one)]));
}

/** Returns a new series with an occurrence and all that follow it. */
function restFrom(series: EventData, key: string): EventData {
  const repeat = readRepeat(series);
  const rule: Rule = { frequency: "daily", ...series.recurrenceRule };
  if (rule.count && repeat) rule.count -= daysUpTo(repeat, series.start, key).length - 1;
  const isKept = ([path]: [string, unknown]) => path !== "sequence" && !path.endsWith("/participationStatus");
  const overrides: Overrides = overridesOf(series)
    .filter(([other]) => other >= key)
    .map(([other, override]) => [other, Object.fromEntries(Object.entries(override).filter(isKept))]);
  const own = { uid: randomId(), sequence: 0, start: key, participants: unanswered(series) };
  return { ...copyOf(series), ...own, recurrenceRule: rule, recurrenceOverrides: mapOf(overrides) };
}

/** The days of a series after an edit. */
interface Days {
  first: string;
  rule: Rule | null | undefined;
  /** Returns the new day of an occurrence, or undefined if it has none. */
  of: (day: string) => string | undefined;
}

/** Moves each occurrence of the rule as the edited one has moved: the nth before or after it stays the nth. */
function movedDays(series: EventData, repeat: Repeat, { key, after }: Edit, old: string[]): Days {
  const earlier = daysOf(repeat, after.start, after.start, -1);
  let first = dayOf(after.start);
  for (let count = old.indexOf(dayOf(key)); count >= 0; count--) first = earlier.next().value ?? first;
  const later = daysOf(repeat, after.start, first);
  const days = old.map(() => later.next().value ?? undefined);
  // Months differ in length, so the last occurrence can move further than the first.
  const until = (nearEnd(series, repeat) && days.at(-1)) ?? repeat.until;
  const rule = ruleOf({ ...repeat, until }, after.start);
  return { first, rule, of: (day) => (old.includes(day) ? days[old.indexOf(day)] : day) };
}

function daysAfter(series: EventData, edit: Edit): Days {
  const { key, before, after } = edit;
  const repeat = readRepeat(series);
  const keys = [key, ...overridesOf(series).map(([other]) => other), nearEnd(series, repeat) ?? key];
  const last = keys.reduce((one, other) => (one > other ? one : other));
  const old = repeat ? daysUpTo(repeat, series.start, last) : [];
  const hasMoved = dayOf(before.start) !== dayOf(after.start);
  if (after.repeat === null && before.repeat !== null) return { first: after.start, rule: null, of: () => undefined };
  if (after.repeat && after.repeat !== "kept" && !isSame(before.repeat, after.repeat)) {
    const anchor = hasMoved ? after.start : key;
    const from = key === series.start || anchor < series.start ? anchor : series.start;
    const first = firstDayOf(after.repeat, anchor, from);
    const rule = ruleOf(after.repeat, anchor);
    const days = daysUpTo(repeatOf(rule, at(first)) ?? after.repeat, first, last);
    return { first, rule, of: (day) => (days.includes(day) || (repeat && !old.includes(day)) ? day : undefined) };
  }
  if (hasMoved && repeat) return movedDays(series, repeat, edit, old);
  const rule = series.recurrenceRule;
  // At a later time of day, the last occurrence must still come before the end.
  const until = rule?.until && timeOf(before.start) !== timeOf(after.start) && endOfDay(lastDayOf(rule.until, series.start));
  return { first: series.start, rule: until ? { ...rule, until } : rule, of: (day) => day };
}

/** Returns the times that an edit gives to all occurrences, except for the start. */
function sharedTimes(series: EventData, { before, after }: Edit): Changes {
  const own = timesOf(series);
  const changes: Changes = {};
  if (!hasNewTimes(before, after)) return changes;
  if (after.isAllDay !== own.isAllDay) changes.showWithoutTime = after.isAllDay || null;
  if (after.zone !== own.zone) changes.timeZone = after.zone;
  if (series.endTimeZone && after.zone === null) changes.endTimeZone = null;
  if (after.isAllDay !== own.isAllDay || lengthOf(before) !== lengthOf(after)) changes.duration = lengthOf(after);
  return changes;
}

const without = (override: Override, names: string[]): Override =>
  Object.fromEntries(Object.entries(override).filter(([path]) => !names.includes(path.split("/")[0] ?? "")));

/** Returns what applies an edit to all occurrences. Those that were changed or deleted before stay so. */
export function seriesChanges(series: EventData, edit: Edit, owner: Person): Changes {
  const { key, before, after } = edit;
  const changes = { ...detailChanges(series, before, after, owner), ...sharedTimes(series, edit) };
  const days = daysAfter(series, edit);
  const hasNewTime = timeOf(before.start) !== timeOf(after.start) || "showWithoutTime" in changes || "timeZone" in changes;
  const time = timeOf(hasNewTime ? after.start : series.start);
  // The edited occurrence shows the new values, also where it had its own. It keeps the answers to it.
  const replaced = Object.keys(changes).filter((name) => name !== "participants");
  if (before.start !== after.start) replaced.push("start");
  const overrides = overridesOf(series).flatMap(([old, override]): Overrides => {
    const day = days.of(dayOf(old));
    if (!day) return [];
    let kept = old === key ? without(override, replaced) : override;
    if ("showWithoutTime" in changes) {
      const start = typeof kept.start === "string" && { start: at(kept.start, time) };
      kept = { ...without(kept, ["duration", "timeZone", "endTimeZone", "showWithoutTime"]), ...start };
    }
    const follows = timeOf(old) === timeOf(series.start) || after.isAllDay;
    return [[at(day, follows ? time : timeOf(old)), kept]];
  });
  if (at(days.first, time) !== series.start) changes.start = at(days.first, time);
  if (!isSame(days.rule, series.recurrenceRule)) changes.recurrenceRule = days.rule ?? null;
  if (!isSame(overrides, overridesOf(series))) changes.recurrenceOverrides = mapOf(overrides);
  return changes;
}

/** Returns the series that replaces an occurrence and all that follow it. */
export function editedRest(series: EventData, edit: Edit, owner: Person): EventData {
  const rest = restFrom(series, edit.key);
  const { before, after } = edit;
  // The editor shows the count of the whole series.
  const recounted = (draft: Draft): Draft =>
    draft.repeat && draft.repeat !== "kept" && draft.repeat.count === series.recurrenceRule?.count
      ? { ...draft, repeat: { ...draft.repeat, count: rest.recurrenceRule?.count ?? null } }
      : draft;
  return { ...rest, ...seriesChanges(rest, { ...edit, before: recounted(before), after: recounted(after) }, owner) };
}

/** Returns the occurrence, the rest of the series or the whole event as an edit leaves it. */
export function editedEvent({ event, series, calendar: { owner } }: Opened, edit: Edit, scope: Scope): EventData {
  if (scope === "following") return editedRest(series, edit, owner);
  if (scope === "all" && series.recurrenceRule) return { ...series, ...seriesChanges(series, edit, owner) };
  return { ...event, recurrenceRule: null, recurrenceOverrides: null, ...changesOf(event, edit.before, edit.after, owner) };
}
