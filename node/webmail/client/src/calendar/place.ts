// The calendar's routes, and the days that each view shows.

import { href, navigate } from "../core";
import { addDays, startOfMonth, startOfWeek } from "./time";

export const VIEWS = ["day", "week", "month", "agenda"] as const;
export type View = (typeof VIEWS)[number];

const AGENDA_DAYS = 28;

export const placeHref = (view: View, day: string): string => href(["calendar", view, day]);

export function searchCalendar(text: string): void {
  navigate(href(text.trim() ? ["calendar", "search", text.trim()] : ["calendar"]));
}

/** Returns the first day of a view, and the day after its last. */
export function daysOfView(view: View, day: string, firstWeekday: number): [first: string, end: string] {
  if (view === "day") return [day, addDays(day, 1)];
  if (view === "agenda") return [day, addDays(day, AGENDA_DAYS)];
  const first = startOfWeek(view === "week" ? day : startOfMonth(day), firstWeekday);
  const last = view === "week" ? day : addDays(startOfMonth(day, 1), -1);
  return [first, addDays(startOfWeek(last, firstWeekday), 7)];
}

/** Returns a day of the next or the previous page of a view. */
export function turned(view: View, day: string, pages: number): string {
  return view === "month" ? startOfMonth(day, pages) : addDays(day, pages * { day: 1, week: 7, agenda: AGENDA_DAYS }[view]);
}
