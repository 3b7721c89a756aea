// The settings for the reminders of new events and invitations.

import { useEffect } from "preact/hooks";
import { t } from "../core";
import { Select, SettingsSection, toastError } from "../ui";
import { type OwnedCalendar, calendars, knownCalendars, updateCalendar } from "./calendars";
import { USUAL_REMINDER, alertsName, hasUsualReminder, mainCalendar } from "./default-reminders";
import { alertChanges, reminderMinutes } from "./draft";
import { reminderText } from "./format";
import { reminderOptions } from "./ReminderField";

function DefaultField({ calendar, isAllDay }: { calendar: OwnedCalendar; isAllDay: boolean }) {
  const alerts = calendar[alertsName(isAllDay)];
  const minutes = reminderMinutes(alerts);
  const hasUsual = !isAllDay && hasUsualReminder.value;
  const choose = (value: string) => {
    const chosen = value === "usual" || value === "none" ? null : Number(value);
    if (!isAllDay && chosen === null) hasUsualReminder.value = value === "usual";
    if (chosen !== minutes) updateCalendar(calendar, { [alertsName(isAllDay)]: alertChanges({ alerts }, chosen).alerts }).catch(toastError);
  };
  const usual = { value: "usual", label: t("As the organizer suggests; for my events {time}", { time: reminderText(USUAL_REMINDER, false) }) };
  const none = { value: "none", label: t("None, unless the organizer suggests one") };
  return (
    <Select
      label={isAllDay ? t("Default reminder for all-day events") : t("Default reminder")}
      value={String(minutes ?? (hasUsual ? "usual" : "none"))}
      options={[...(isAllDay ? [] : [usual]), none, ...reminderOptions(minutes, isAllDay)]}
      onValue={choose}
    />
  );
}

export function ReminderSettings() {
  useEffect(() => void knownCalendars().catch(toastError), []);
  const calendar = mainCalendar(calendars.value ?? []);
  if (!calendar) return null;
  return (
    <SettingsSection title={t("Calendar")} text={t("Applies to new events and new invitations.")}>
      <DefaultField calendar={calendar} isAllDay={false} />
      <DefaultField calendar={calendar} isAllDay />
    </SettingsSection>
  );
}
