// The choice of a reminder.

import { t } from "../core";
import { Select } from "../ui";
import type { Draft } from "./draft";
import { reminderText } from "./format";

/** In minutes before the start. Those for whole days are at nine in the morning. */
const REMINDERS = [0, 5, 10, 15, 30, 60, 120, 1440, 10080];
const DAY_REMINDERS = [-540, 900, 9540];

/** Returns the usual choices, and the present one. */
export function reminderOptions(present: number | null, isAllDay: boolean) {
  const minutes = new Set([...(isAllDay ? DAY_REMINDERS : REMINDERS), ...(present === null ? [] : [present])]);
  return [...minutes].sort((one, other) => one - other).map((value) => ({ value: String(value), label: reminderText(value, isAllDay) }));
}

export function ReminderField({ draft, onChange }: { draft: Draft; onChange: (changes: Pick<Draft, "reminder">) => void }) {
  return (
    <Select
      label={t("Reminder")}
      value={String(draft.reminder ?? "")}
      options={[{ value: "", label: t("No reminder") }, ...reminderOptions(draft.reminder, draft.isAllDay)]}
      onValue={(value) => onChange({ reminder: value ? Number(value) : null })}
    />
  );
}
