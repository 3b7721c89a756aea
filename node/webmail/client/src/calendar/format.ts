// The texts for the time of an event, its recurrence, its reminder and the answers to it.

import { dateFormat, firstWeekday, formatDate, formatList, formatTime, locale, plural, t, zoneText } from "../core";
import { placeOf } from "./location";
import { type Entry, isMasked } from "./entries";
import { inviteesOf, isRoom, nameOf, personOf } from "./people";
import { type Repeat, WEEKDAYS, WORKDAYS, dayOfMonth, isLastOfMonth, nthOfMonth, repeatOf, weekdayName } from "./repeat";
import { type Span, addDays, at, dayOf, spanOf, spanOfDays, toInstant, toLocal, wall } from "./time";
import type { EventData, Weekday } from "./types";

const FULL_DAY = { weekday: "short", year: "numeric", month: "short", day: "numeric" } as const;
const CLOCK = { hour: "numeric", minute: "2-digit" } as const;
const A_SUNDAY = "2023-01-01";
const DAY_MINUTES = 24 * 60;
const NAMED_DATES = 3;

export const dayText = (day: string, options: Intl.DateTimeFormatOptions = FULL_DAY): string =>
  formatDate(wall(dayOf(day)), { ...options, timeZone: "UTC" });

export const daysText = (first: string, last: string, options: Intl.DateTimeFormatOptions = FULL_DAY): string =>
  dateFormat({ ...options, timeZone: "UTC" }).formatRange(wall(first), wall(last));

export const weekdayText = (day: Weekday, weekday: "long" | "short" | "narrow"): string =>
  dayText(addDays(A_SUNDAY, WEEKDAYS.indexOf(day)), { weekday });

/** Returns the days of the week in the user's order. */
export const weekdays = (): Weekday[] => [...WEEKDAYS.slice(firstWeekday()), ...WEEKDAYS.slice(0, firstWeekday())];

export const spanText = ({ start, end }: Span): string =>
  dayOf(toLocal(start)) === dayOf(toLocal(Math.max(start, end - 1)))
    ? `${formatDate(start, FULL_DAY)} · ${clockText({ start, end })}`
    : [start, end].map((instant) => formatDate(instant, { ...FULL_DAY, ...CLOCK })).join(" – ");

/** Returns the times of a period within one day. */
function clockText({ start, end }: Span): string {
  // For an end at midnight, a range would name the dates.
  const isSameDay = dayOf(toLocal(start)) === dayOf(toLocal(end));
  return isSameDay ? dateFormat(CLOCK).formatRange(start, end) : `${formatTime(start)} – ${formatTime(end)}`;
}

/** Returns when an event takes place, in the user's zone. */
export function whenText(event: EventData): string {
  const span = spanOf(event);
  return event.showWithoutTime ? daysText(dayOf(event.start), dayOf(toLocal(span.end - 1))) : spanText(span);
}

/** Returns the time of an entry on one of its days. */
export function timeOnDay(entry: Span & { event: EventData }, day: string): string {
  const { start, end } = spanOfDays(day);
  if (entry.event.showWithoutTime || (entry.start <= start && entry.end >= end)) return t("All day");
  if (entry.start < start) return t("Until {time}", { time: formatTime(entry.end) });
  return entry.end > end ? t("From {time}", { time: formatTime(entry.start) }) : clockText(entry);
}

/** Returns the start in the event's own zone, if the clocks differ there. */
export function ownZoneText({ start, timeZone, showWithoutTime }: EventData): string | undefined {
  if (!timeZone || showWithoutTime || toInstant(start, timeZone) === toInstant(start)) return undefined;
  const time = formatDate(wall(start), { weekday: "short", ...CLOCK, timeZone: "UTC" });
  return t("{time} in {zone}", { time, zone: zoneText(timeZone) });
}

export function titleOf(entry: Pick<Entry, "calendar" | "event">): string {
  return entry.event.title || (isMasked(entry) ? t("Private event") : t("(No title)"));
}

/** Returns on which day of the month a monthly rule occurs. */
export function monthlyText(monthly: Repeat["monthly"], start: string): string {
  const weekday = weekdayText(weekdayName(start), "long");
  if (monthly === "day") return t("on day {day}", { day: dayOfMonth(start) });
  if (monthly === "last" && isLastOfMonth(start)) return t("on the last {weekday}", { weekday });
  const nth = [t("first"), t("second"), t("third"), t("fourth"), t("fifth")][nthOfMonth(start) - 1] ?? "";
  return t("on the {nth} {weekday}", { nth, weekday });
}

function patternText({ frequency, interval, days, monthly }: Repeat, start: string): string {
  if (frequency === "daily") return interval === 1 ? t("Daily") : t("Every {count} days", { count: interval });
  if (frequency === "weekly") {
    if (interval === 1 && days.join() === WORKDAYS.join()) return t("Every weekday");
    const listed = days.length > 0 ? weekdays().filter((day) => days.includes(day)) : [weekdayName(start)];
    const names = formatList(listed.map((day) => weekdayText(day, "long")));
    return interval === 1
      ? t("Weekly on {days}", { days: names })
      : t("Every {count} weeks on {days}", { count: interval, days: names });
  }
  if (frequency === "monthly") {
    const day = monthlyText(monthly, start);
    return interval === 1 ? t("Monthly {day}", { day }) : t("Every {count} months {day}", { count: interval, day });
  }
  const date = dayText(start, { month: "long", day: "numeric" });
  return interval === 1 ? t("Yearly on {date}", { date }) : t("Every {count} years on {date}", { count: interval, date });
}

export function repeatText(repeat: Repeat, start: string): string {
  const rule = patternText(repeat, at(start));
  if (repeat.count) return plural(repeat.count, "{rule}, once", "{rule}, {count} times", { rule });
  return repeat.until ? t("{rule}, until {date}", { rule, date: dayText(repeat.until, { year: "numeric", month: "short", day: "numeric" }) }) : rule;
}

/** Returns how a series repeats, or undefined for an event that does not. */
export function ruleText({ recurrenceRule, start }: EventData): string | undefined {
  const repeat = recurrenceRule && repeatOf(recurrenceRule, start);
  if (repeat) return repeatText(repeat, start);
  return recurrenceRule ? t("Repeats by a rule from another program") : undefined;
}

export function reminderText(minutes: number, isAllDay: boolean): string {
  if (isAllDay) {
    const days = Math.ceil(minutes / DAY_MINUTES);
    const time = formatDate((days * DAY_MINUTES - minutes) * 60_000, { ...CLOCK, timeZone: "UTC" });
    if (days <= 0) return t("On the day at {time}", { time });
    return plural(days, "The day before at {time}", "{count} days before at {time}", { time });
  }
  if (minutes === 0) return t("At the start");
  const length = Math.abs(minutes);
  const units = [["week", 7 * DAY_MINUTES], ["day", DAY_MINUTES], ["hour", 60]] as const;
  const [unit, size] = units.find(([, each]) => length % each === 0) ?? ["minute", 1];
  const time = new Intl.NumberFormat(locale(), { style: "unit", unit, unitDisplay: "long" }).format(length / size);
  return minutes > 0 ? t("{time} before", { time }) : t("{time} after the start", { time });
}

export function answerText(status: string | undefined): string {
  if (status === "accepted") return t("Accepted");
  if (status === "declined") return t("Declined");
  if (status === "delegated") return t("Delegated");
  return status === "tentative" ? t("Maybe") : t("No answer yet");
}

/** Names the days of the first occurrences, and counts the others. */
export function datesText(spans: readonly Span[]): string {
  const yearOf = (instant: number) => toLocal(instant).slice(0, 4);
  const named = spans.slice(0, NAMED_DATES).map(({ start }, n) =>
    formatDate(start, { month: "short", day: "numeric", year: yearOf(start) === yearOf(spans[n - 1]?.start ?? Date.now()) ? undefined : "numeric" }),
  );
  const more = spans.length - named.length;
  return formatList(more > 0 ? [...named, plural(more, "{count} more date", "{count} more dates")] : named);
}

/** Returns the place of an event, which is marked if it names a room that has declined. */
export function placeText(event: EventData): string {
  const [, place] = placeOf(event);
  const refusing = inviteesOf(event).filter((one) => isRoom(one) && one.participationStatus === "declined");
  return refusing.some((room) => place.includes(nameOf(personOf(room)))) ? t("Not booked: {place}", { place }) : place;
}
