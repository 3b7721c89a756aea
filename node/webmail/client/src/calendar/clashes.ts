// Lists the times of a series, and finds those at which somebody is busy.

import { fallsOn, repeatOf } from "./repeat";
import { DAY, type Span, addDays, at, dayOf, daysBetween, overlaps, spanOf, timeOf, toLocal } from "./time";
import type { EventData } from "./types";

/** Days that are compared at once. The server tells the busy times of little more. */
export const COMPARED_DAYS = 366;
/** The occurrences of an older series are not counted. */
const COUNTED_DAYS = 20 * 366;

/** Returns the compared period that begins at an instant. */
export const comparedFrom = (start: number): Span => ({ start, end: start + COMPARED_DAYS * DAY });

/** Returns the starts that a rule has between two days, or undefined if the editor cannot express it. */
function regularStarts({ recurrenceRule, start }: EventData, first: string, last: string): string[] | undefined {
  if (!recurrenceRule) return [start];
  const repeat = repeatOf(recurrenceRule, start);
  if (!repeat || (repeat.count && daysBetween(start, first) > COUNTED_DAYS)) return undefined;
  const end = repeat.until && repeat.until < last ? repeat.until : last;
  const starts = [];
  let day = repeat.count || start > first ? dayOf(start) : first;
  for (; day <= end && day < "9999" && starts.length !== repeat.count; day = addDays(day, 1)) {
    if (fallsOn(repeat, start, day)) starts.push(at(day, timeOf(start)));
  }
  return starts;
}

/** Returns the occurrences that begin in a period, by their start, or undefined if they are not known. */
export function spansIn(event: EventData, period: Span): Span[] | undefined {
  const first = addDays(toLocal(period.start), -2);
  const last = addDays(toLocal(period.end), 2);
  const regular = regularStarts(event, first, last);
  if (!regular) return undefined;
  const overrides = event.recurrenceOverrides ?? {};
  const spans = [...new Set([...regular, ...Object.keys(overrides)])].flatMap((key) => {
    const { excluded, status, start, duration } = overrides[key] ?? {};
    const own = { start: typeof start === "string" ? start : key, duration: typeof duration === "string" ? duration : event.duration };
    return excluded || status === "cancelled" || own.start < first || own.start > last ? [] : [spanOf({ ...event, ...own })];
  });
  return spans.filter(({ start }) => start >= period.start && start < period.end).sort((one, other) => one.start - other.start);
}

/** Returns the period from the first to the last of some sorted times, as far as it can be compared. */
export function periodOf(spans: readonly Span[]): Span {
  const start = spans[0]?.start ?? 0;
  return { start, end: Math.min(Math.max(start, ...spans.map(({ end }) => end)), start + (COMPARED_DAYS + 30) * DAY) };
}

/** Returns the times that overlap a busy period. Both lists are sorted, and the busy periods are apart. */
export function clashesOf(spans: readonly Span[], busy: readonly Span[]): Span[] {
  let next = 0;
  return spans.filter((span) => {
    while ((busy[next]?.end ?? Infinity) <= span.start) next++;
    const period = busy[next];
    return period !== undefined && overlaps(period, span);
  });
}

/** Returns the busy periods around each occurrence, as if they were around `first`. */
export function foldedOnto(first: Span, spans: readonly Span[], busy: readonly Span[]): Span[] {
  return spans.flatMap(({ start }) => {
    const shift = first.start - start;
    const near = busy.filter((period) => period.start < start + DAY && period.end > start);
    return near.map((period) => ({ start: period.start + shift, end: period.end + shift }));
  });
}
