// The user's time zone, and conversions between instants and what clocks show.
// An instant is a number of milliseconds since 1970. A local time is "2027-03-28T09:00:00", and a day "2027-03-28".

import { preference } from "./preferences";

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;

/** The name of a zone, or empty for that of the browser. */
export const chosenZone = preference("timeZone", "");

/** Returns the instant that a day or a local time would be in UTC. */
export const wall = (local: string): number => Date.parse(local.length > 10 ? `${local}Z` : `${local}T00:00:00Z`);

export const LAST_WALL = wall("9999-12-31T23:59:59");

/** Reverses `wall`. A later time than iCalendar can express becomes the last one. */
export const fromWall = (ms: number): string => new Date(Math.min(ms, LAST_WALL)).toISOString().slice(0, 19);

export const addDays = (day: string, days: number): string => fromWall(wall(day.slice(0, 10)) + days * DAY).slice(0, 10);

/** Returns 0 for Sunday. */
export const weekdayOf = (day: string): number => new Date(wall(day)).getUTCDay();

export const startOfWeek = (day: string, firstWeekday: number): string =>
  addDays(day, -((weekdayOf(day) - firstWeekday + 7) % 7));

/** Returns the first day of the month that is `months` after that of `day`. */
export function startOfMonth(day: string, months = 0): string {
  const date = new Date(wall(`${day.slice(0, 7)}-01`));
  return fromWall(date.setUTCMonth(date.getUTCMonth() + months)).slice(0, 10);
}

/** Returns whether a text is a day that exists, in a year of four digits. */
export const isDay = (text: string): boolean =>
  /^[1-9]\d{3}-\d\d-\d\d$/.test(text) && !Number.isNaN(wall(text)) && fromWall(wall(text)).startsWith(text);

const offsetFormats = new Map<string, Intl.DateTimeFormat | undefined>();

/** Returns undefined for a zone that the browser does not know. */
function offsetFormat(timeZone: string): Intl.DateTimeFormat | undefined {
  if (!offsetFormats.has(timeZone)) {
    try {
      offsetFormats.set(timeZone, new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" }));
    } catch {
      offsetFormats.set(timeZone, undefined);
    }
  }
  return offsetFormats.get(timeZone);
}

let detected: string | undefined;

export function browserZone(): string {
  detected ??= new Intl.DateTimeFormat().resolvedOptions().timeZone;
  return detected === "UTC" || !offsetFormat(detected) ? "Etc/UTC" : detected;
}

/** Returns the zone in which the webmail shows and reads all times. */
export const userZone = (): string => (chosenZone.value && offsetFormat(chosenZone.value) ? chosenZone.value : browserZone());

export const zoneText = (zone: string): string => (zone === "Etc/UTC" ? "UTC" : zone.replaceAll("_", " "));

/** Returns the zones to choose from, beginning with `first`. */
export const zoneNames = (...first: string[]): string[] => [...new Set([...first, "Etc/UTC", ...Intl.supportedValuesOf("timeZone")])];

/** Returns the milliseconds by which the clocks of a zone are ahead of UTC. */
export function offsetAt(instant: number, zone = userZone()): number {
  // The server can know a zone that is newer than the browser.
  const text = (offsetFormat(zone) ?? offsetFormat(userZone()))?.format(instant) ?? "";
  const [, sign, hours = 0, minutes = 0, seconds = 0] = /GMT([+\u2212-])(\d+):(\d+)(?::(\d+))?/.exec(text) ?? [];
  const ms = (Number(hours) * 60 + Number(minutes)) * MINUTE + Number(seconds) * 1000;
  return sign === "+" ? ms : 0 - ms;
}

/** Returns the local time of an instant. Without a zone, it is that of the user. */
export const toLocal = (instant: number, zone?: string | null): string => fromWall(instant + offsetAt(instant, zone ?? userZone()));

/**
 * Reverses `toLocal`; a day stands for its beginning. A time that the clocks skip or repeat has the offset before the change
 * (RFC 5545 §3.3.5).
 */
export function toInstant(local: string, zone?: string | null): number {
  const name = zone ?? userZone();
  const ms = wall(local);
  if (Number.isNaN(ms)) return NaN;
  const before = offsetAt(ms - DAY, name);
  if (offsetAt(ms - before, name) === before) return ms - before;
  const after = offsetAt(ms + DAY, name);
  return offsetAt(ms - after, name) === after ? ms - after : ms - before;
}

export const today = (now = Date.now()): string => toLocal(now).slice(0, 10);

/** Returns when the user's clock shows a full hour, `days` after the day of `now`. */
export const dayAt = (now: Date, days: number, hour: number): Date =>
  new Date(toInstant(`${addDays(today(now.getTime()), days)}T${String(hour).padStart(2, "0")}:00:00`));
