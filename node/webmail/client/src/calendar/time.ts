// Arithmetic on days ("2027-03-28"), local times ("2027-03-28T09:00:00"), zones and durations.
// An instant is a number of milliseconds since 1970.

import { LAST_WALL, addDays, fromWall, toInstant, wall } from "../core";
import type { EventData } from "./types";

export { addDays, fromWall, isDay, startOfMonth, startOfWeek, toInstant, toLocal, today, userZone, wall, weekdayOf } from "../core";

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

export const daysBetween = (from: string, to: string): number => (wall(dayOf(to)) - wall(dayOf(from))) / DAY;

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
