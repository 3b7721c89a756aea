// The keys of the calendar's page.

import { navigate, t, useShortcuts } from "../core";
import { deleteEntry, moveEntry } from "./actions";
import { editEntry } from "./Editor";
import { type Entry, mayEdit, mayWrite } from "./entries";
import { focusedKey } from "./focus";
import { shifted } from "./Grid";
import { type View, placeHref, turned } from "./place";
import { DAY, MINUTE, today } from "./time";

const STEP = 15 * MINUTE;

export function useCalendarShortcuts(view: View, day: string, entries: readonly Entry[]): void {
  const focused = () => entries.find(({ key }) => key === focusedKey());
  const onEntry = (may: (entry: Entry) => boolean, action: (entry: Entry) => Promise<unknown>) => ({
    when: () => [focused()].some((entry) => entry && may(entry)),
    run: () => [focused()].forEach((entry) => void (entry && action(entry))),
  });
  const moving = (start: number, end = start) => onEntry(mayEdit, (entry) => moveEntry(entry, (times) => shifted(times, start, end)));
  const resizing = (steps: number) =>
    onEntry(mayEdit, (entry) => moveEntry(entry, (times) => shifted(times, 0, steps * (times.isAllDay ? DAY : STEP))));
  const going = (to: View, on: () => string) => () => navigate(placeHref(to, on()));
  useShortcuts(t("Calendar"), [
    { keys: "t", label: t("Today"), run: going(view, today) },
    { keys: ["j", "n"], label: t("Next period"), run: going(view, () => turned(view, day, 1)) },
    { keys: ["k", "p"], label: t("Previous period"), run: going(view, () => turned(view, day, -1)) },
    { keys: "d", label: t("Day"), run: going("day", () => day) },
    { keys: "w", label: t("Week"), run: going("week", () => day) },
    { keys: "m", label: t("Month"), run: going("month", () => day) },
    { keys: "a", label: t("Agenda"), run: going("agenda", () => day) },
    { keys: "e", label: t("Edit event"), ...onEntry(mayWrite, editEntry) },
    { keys: ["Delete", "#"], label: t("Delete event"), ...onEntry(mayWrite, deleteEntry) },
    { keys: "Shift+ArrowUp", label: t("Move the event 15 minutes earlier"), ...moving(-STEP) },
    { keys: "Shift+ArrowDown", label: t("Move the event 15 minutes later"), ...moving(STEP) },
    { keys: "Shift+ArrowLeft", label: t("Move the event to the day before"), ...moving(-DAY) },
    { keys: "Shift+ArrowRight", label: t("Move the event to the next day"), ...moving(DAY) },
    { keys: "+", label: t("Make the event longer"), ...resizing(1) },
    { keys: "-", label: t("Make the event shorter"), ...resizing(-1) },
  ]);
}
