// Finds a time at which all participants of a meeting are free.

import { HOUR, MINUTE, type Span, addDays, at, dayOf, overlaps, toInstant, toLocal, weekdayOf } from "./time";

/** Days that are searched, from that of the meeting on. */
export const SEARCHED_DAYS = 14;
const WORK_START = "09:00:00";
const WORK_HOURS = 9;
const STEP = 30 * MINUTE;

/** Returns the first period after the start of `wanted` that has its length, is free, and lies in working hours. */
export function nextFreeTime(busy: readonly Span[], wanted: Span, now: number): Span | undefined {
  const length = wanted.end - wanted.start;
  const first = dayOf(toLocal(wanted.start));
  for (let days = 0; days < SEARCHED_DAYS; days++) {
    const day = addDays(first, days);
    if (weekdayOf(day) % 6 === 0) continue;
    const morning = toInstant(at(day, WORK_START));
    for (let start = morning; start + length <= morning + WORK_HOURS * HOUR; start += STEP) {
      const span = { start, end: start + length };
      if (start > wanted.start && start >= now && !busy.some((period) => overlaps(period, span))) return span;
    }
  }
  return undefined;
}
