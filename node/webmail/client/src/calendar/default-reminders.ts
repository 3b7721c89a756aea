// The reminders that new events and invitations get. They are the default alerts of the user's default calendar.

import { preference } from "../core";
import type { OwnedCalendar } from "./calendars";
import { reminderMinutes } from "./draft";
import type { EventData } from "./types";

/** In minutes before the start. */
export const USUAL_REMINDER = 10;

/** Whether a new event with a time gets the usual reminder if there is no default alert. */
export const hasUsualReminder = preference("usualReminder", true);

export const alertsName = (isAllDay: boolean) => (isAllDay ? "defaultAlertsWithoutTime" : "defaultAlertsWithTime");

export const mainCalendar = (all: readonly OwnedCalendar[]): OwnedCalendar | undefined => all.find(({ isDefault, owner }) => isDefault && owner.isUser);

export function defaultAlerts(all: readonly OwnedCalendar[], calendar: OwnedCalendar, isAllDay: boolean): EventData["alerts"] {
  return calendar[alertsName(isAllDay)] ?? mainCalendar(all)?.[alertsName(isAllDay)];
}

/** Returns the reminder of a new event. */
export function defaultReminder(all: readonly OwnedCalendar[], calendar: OwnedCalendar, isAllDay: boolean): number | null {
  return reminderMinutes(defaultAlerts(all, calendar, isAllDay)) ?? (!isAllDay && hasUsualReminder.value ? USUAL_REMINDER : null);
}
