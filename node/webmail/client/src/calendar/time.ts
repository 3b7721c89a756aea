// Arithmetic on days ("2027-03-28"), local times ("2027-03-28T09:00:00"), zones and durations.
// An instant is a number of milliseconds since 1970.

import type { EventData } from "./types";

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const MIDNIGHT = "00:00:00";

/** A period between two instants, without its end. */
export interface Span {
  start: number;
  end: number;
}

export const overlaps = (one: Span, other: Span): boolean => one.start < other.end && other.start < one.end;

export const dayOf = (local: string): string => local.slice(0, 10);
export const timeOf = (local: string): string => local.slice(11, 19);
export const at = (day: string, time = MIDNIGHT): string => `${dayOf(day)}T${time}`;

/** Returns the instant that a day or a local time would be in UTC. */
export const wall = (local: string): number => Date.parse(`${local.length > 10 ? local : at(local)}Z`);

const LAST_WALL = wall("9999-12-31T23:59:59");

/** Reverses `wall`. A later time than iCalendar can express becomes the last one. */
export const fromWall = (ms: number): string => new Date(Math.min(ms, LAST_WALL)).toISOString().slice(0, 19);

export const addDays = (day: string, days: number): string => dayOf(fromWall(wall(dayOf(day)) + days * DAY));
export const daysBetween = (from: string, to: string): number => (wall(dayOf(to)) - wall(dayOf(from))) / DAY;

/** Returns 0 for Sunday. */
export const weekdayOf = (day: string): number => new Date(wall(day)).getUTCDay();

export const startOfWeek = (day: string, firstWeekday: number): string =>
  addDays(day, -((weekdayOf(day) - firstWeekday + 7) % 7));

/** Returns the first day of the month that is `months` after that of `day`. */
export function startOfMonth(day: string, months = 0): string {
  const date = new Date(wall(`${day.slice(0, 7)}-01`));
  return dayOf(fromWall(date.setUTCMonth(date.getUTCMonth() + months)));
}

/** Returns whether a text is a day that exists, in a year of four digits. */
export const isDay = (text: string): boolean =>
  /^[1-9]\d{3}-\d\d-\d\d$/.test(text) && !Number.isNaN(wall(text)) && dayOf(fromWall(wall(text))) === text;

let browserZone: string | undefined;

/** Returns the browser's zone. */
export function userZone(): string {
  browserZone ??= new Intl.DateTimeFormat().resolvedOptions().timeZone;
  return ["UTC", "Etc/Unknown"].includes(browserZone) ? "Etc/UTC" : browserZone;
}

const offsetFormats = new Map<string, Intl.DateTimeFormat>();

function offsetFormat(timeZone: string): Intl.DateTimeFormat {
  try {
    return new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  } catch {
    // The server knows a zone that is newer than the browser.
    return new Intl.DateTimeFormat("en-US", { timeZoneName: "longOffset" });
  }
}

function offsetAt(instant: number, zone: string): number {
  const format = offsetFormats.get(zone) ?? offsetFormat(zone);
  offsetFormats.set(zone, format);
  const [, sign, hours = 0, minutes = 0, seconds = 0] =
    /GMT([+\u2212-])(\d+):(\d+)(?::(\d+))?/.exec(format.format(instant)) ?? [];
  return (sign === "+" ? 1 : -1) * (Number(hours) * HOUR + Number(minutes) * MINUTE + Number(seconds) * 1000);
}

/** Returns the local time of an instant. Without a zone, it is that of the user. */
export const toLocal = (instant: number, zone?: string | null): string =>
  fromWall(instant + offsetAt(instant, zone ?? userZone()));

/** Reverses `toLocal`. A time that the clocks skip or repeat has the offset before the change (RFC 5545 §3.3.5). */
export function toInstant(local: string, zone?: string | null): number {
  const name = zone ?? userZone();
  const ms = wall(local);
  const before = offsetAt(ms - DAY, name);
  if (offsetAt(ms - before, name) === before) return ms - before;
  const after = offsetAt(ms + DAY, name);
  return offsetAt(ms - after, name) === after ? ms - after : ms - before;
}

export const today = (): string => dayOf(toLocal(Date.now()));

/** Reads a duration. Its days are days on the calendar, which can have 23 or 25 hours. */
export function parseDuration(text?: string | null): { days: number; ms: number } {
  const [, sign, weeks = 0, days = 0, hours = 0, minutes = 0, seconds = 0] =
    /^([+-])?P(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/.exec(text ?? "") ?? [];
  const signed = (value: number) => (sign === "-" ? 0 - value : value);
  return {
    days: signed(7 * Number(weeks) + Number(days)),
    ms: signed(Number(hours) * HOUR + Number(minutes) * MINUTE + Number(seconds) * 1000),
  };
}

/** Writes an exact duration. */
export function durationText(ms: number): string {
  const length = Math.abs(ms);
  const hours = Math.floor(length / HOUR);
  const minutes = Math.floor((length % HOUR) / MINUTE);
  const seconds = Math.floor((length % MINUTE) / 1000);
  const parts = [hours && `${hours}H`, (minutes || (hours && seconds)) && `${minutes}M`, seconds && `${seconds}S`];
  return `${ms < 0 ? "-" : ""}PT${parts.filter(Boolean).join("") || "0S"}`;
}

export type Times = Pick<EventData, "start" | "duration" | "timeZone" | "showWithoutTime">;

/** Returns when an event takes place. One without a zone, and one of whole days, is in the user's zone. */
export function spanOf(event: Times): Span {
  const { days, ms } = parseDuration(event.duration);
  if (event.showWithoutTime) {
    const length = Math.max(1, days + Math.ceil(ms / DAY));
    return { start: toInstant(at(event.start)), end: toInstant(at(addDays(event.start, length))) };
  }
  const start = toInstant(event.start, event.timeZone);
  const lastDay = days ? toInstant(fromWall(wall(event.start) + days * DAY), event.timeZone) : start;
  return { start, end: Math.min(lastDay + ms, LAST_WALL) };
}

/** Returns the days from `first` up to, but without, `end`. */
export const spanOfDays = (first: string, end = addDays(first, 1)): Span => ({
  start: toInstant(at(first)),
  end: toInstant(at(end)),
});
