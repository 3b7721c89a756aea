// The recurrence rules that the editor can express, and the days on which they occur.

import { DAY, addDays, at, dayOf, daysBetween, startOfWeek, timeOf, wall, weekdayOf } from "./time";
import type { Rule, Weekday } from "./types";

export const WEEKDAYS: readonly Weekday[] = ["su", "mo", "tu", "we", "th", "fr", "sa"];
export const WORKDAYS: readonly Weekday[] = ["mo", "tu", "we", "th", "fr"];
const FREQUENCIES = ["daily", "weekly", "monthly", "yearly"] as const;
const KNOWN_PARTS = [
  ...["@type", "frequency", "interval", "count", "until", "firstDayOfWeek"],
  ...["byDay", "byMonthDay", "byMonth", "bySetPosition"],
];

/** A rule. What it does not name, such as the day of the month, follows from the event's start. */
export interface Repeat {
  frequency: (typeof FREQUENCIES)[number];
  interval: number;
  /** Of a weekly rule; empty for the weekday of the start. */
  days: readonly Weekday[];
  /** Of a monthly rule: the same day, the same nth weekday, or the last such weekday. */
  monthly: "day" | "nth" | "last";
  count: number | null;
  /** The last day on which it can occur. */
  until: string | null;
  firstDayOfWeek: Weekday;
}

export const newRepeat = (frequency: Repeat["frequency"]): Repeat => ({
  frequency,
  interval: 1,
  days: [],
  monthly: "day",
  count: null,
  until: null,
  firstDayOfWeek: "mo",
});

export const weekdayName = (day: string): Weekday => WEEKDAYS[weekdayOf(day)] ?? "mo";
export const dayOfMonth = (day: string): number => Number(day.slice(8, 10));
export const nthOfMonth = (day: string): number => Math.ceil(dayOfMonth(day) / 7);
export const isLastOfMonth = (day: string): boolean => dayOfMonth(addDays(day, 7)) <= 7;
const monthNumber = (day: string): number => 12 * Number(day.slice(0, 4)) + Number(day.slice(5, 7));

/** Returns the last day on which a series that begins at `start` can occur. */
export const lastDayOf = (until: string, start: string): string =>
  addDays(until, timeOf(until) < timeOf(start) ? -1 : 0);

export const endOfDay = (day: string): string => at(day, "23:59:59");

function patternOf(rule: Rule, start: string): Partial<Repeat> | undefined {
  const { byDay = [], byMonthDay = [], byMonth = [], bySetPosition = [] } = rule;
  const isAbsentOr = (list: (string | number)[], value: number) =>
    list.length === 0 || (list.length === 1 && Number(list[0]) === value);
  if (rule.frequency === "daily" || rule.frequency === "weekly") {
    if (byMonthDay.length + byMonth.length + bySetPosition.length > 0) return undefined;
    if (byDay.length === 0) return {};
    const days = WEEKDAYS.filter((name) => byDay.some(({ day }) => day === name));
    if (!days.includes(weekdayName(start)) || byDay.some((day) => day.nthOfPeriod)) return undefined;
    if (rule.frequency === "daily" && (rule.interval ?? 1) > 1) return undefined;
    return { frequency: "weekly", days: days.length > 1 ? days : [] };
  }
  const [first] = byDay;
  if (!first) {
    const hasMonth = rule.frequency === "yearly" && (byMonth.length > 0 || byMonthDay.length > 0);
    const isSameMonth = byMonth.join() === (hasMonth ? String(Number(start.slice(5, 7))) : "");
    return isSameMonth && isAbsentOr(byMonthDay, dayOfMonth(start)) && bySetPosition.length === 0 ? {} : undefined;
  }
  // Outlook writes the position of the weekday as BYSETPOS.
  const [nth, second] = [...(first.nthOfPeriod ? [first.nthOfPeriod] : []), ...bySetPosition];
  const isOneDay = byDay.length + byMonthDay.length + byMonth.length === 1 && second === undefined;
  if (rule.frequency !== "monthly" || !isOneDay || first.day !== weekdayName(start)) return undefined;
  if (nth === -1 && isLastOfMonth(start)) return { monthly: "last" };
  return nth === nthOfMonth(start) ? { monthly: "nth" } : undefined;
}

/** Reads the rule of a series that begins at `start`. Returns undefined if the editor cannot express it. */
export function repeatOf(rule: Rule, start: string): Repeat | undefined {
  const frequency = FREQUENCIES.find((name) => name === rule.frequency);
  const pattern = patternOf(rule, start);
  if (!frequency || !pattern || Object.keys(rule).some((part) => !KNOWN_PARTS.includes(part))) return undefined;
  return {
    ...newRepeat(frequency),
    interval: rule.interval ?? 1,
    count: rule.count ?? null,
    until: rule.until ? lastDayOf(rule.until, start) : null,
    firstDayOfWeek: rule.firstDayOfWeek ?? "mo",
    ...pattern,
  };
}

const isByLast = (repeat: Repeat, start: string): boolean => repeat.monthly === "last" && isLastOfMonth(start);

/** Reverses `repeatOf`. */
export function ruleOf(repeat: Repeat, start: string): Rule {
  const rule: Rule = { frequency: repeat.frequency };
  if (repeat.interval > 1) rule.interval = repeat.interval;
  if (repeat.count) rule.count = repeat.count;
  else if (repeat.until) rule.until = endOfDay(repeat.until);
  if (repeat.firstDayOfWeek !== "mo") rule.firstDayOfWeek = repeat.firstDayOfWeek;
  if (repeat.frequency === "weekly" && repeat.days.length > 0) rule.byDay = repeat.days.map((day) => ({ day }));
  if (repeat.frequency === "monthly" && repeat.monthly !== "day") {
    rule.byDay = [{ day: weekdayName(start), nthOfPeriod: isByLast(repeat, start) ? -1 : nthOfMonth(start) }];
  }
  return rule;
}

/** Returns whether a series that occurs on `anchor` occurs on `day`, if it had neither a start nor an end. */
export function fallsOn(repeat: Repeat, anchor: string, day: string): boolean {
  const { frequency, interval, days } = repeat;
  const months = monthNumber(day) - monthNumber(anchor);
  if (frequency === "daily") return daysBetween(anchor, day) % interval === 0;
  if (frequency === "weekly") {
    const week = (one: string) => wall(startOfWeek(one, WEEKDAYS.indexOf(repeat.firstDayOfWeek))) / DAY;
    const isWeekday = days.length > 0 ? days.includes(weekdayName(day)) : weekdayOf(day) === weekdayOf(anchor);
    return isWeekday && (week(day) - week(anchor)) % (7 * interval) === 0;
  }
  if (months % (frequency === "yearly" ? 12 * interval : interval) !== 0) return false;
  if (frequency === "yearly" || repeat.monthly === "day") return dayOfMonth(day) === dayOfMonth(anchor);
  const isSameWeek = isByLast(repeat, anchor) ? isLastOfMonth(day) : nthOfMonth(day) === nthOfMonth(anchor);
  return isSameWeek && weekdayOf(day) === weekdayOf(anchor);
}

/** Yields the days of `fallsOn`, beginning at `from`, and going back if `step` is -1. */
export function* daysOf(repeat: Repeat, anchor: string, from: string, step = 1): Generator<string, void> {
  for (let day = dayOf(from); day > "1000" && day < "9999"; day = addDays(day, step)) {
    if (fallsOn(repeat, anchor, day)) yield day;
  }
}

/** Returns the first day from `from` on for which `fallsOn` holds. */
export const firstDayOf = (repeat: Repeat, anchor: string, from: string): string =>
  daysOf(repeat, anchor, from).next().value ?? dayOf(from);

/** Returns the days of a series that begins at `start`, up to and with `last`. */
export function daysUpTo(repeat: Repeat, start: string, last: string): string[] {
  const end = repeat.until && repeat.until < last ? repeat.until : dayOf(last);
  const days = [];
  for (const day of daysOf(repeat, start, start)) {
    if (day > end || days.length === repeat.count) break;
    days.push(day);
  }
  return days;
}
