// Shows the reminders of the user's own events while the webmail is open.

import { CAPABILITY, accountsWith, chosenZone, isolate, navigate, notify, onPush, stored, t } from "../core";
import { toast } from "../ui";
import { knownCalendars, loadCalendars } from "./calendars";
import { type Entry, isAttended, readEntries } from "./entries";
import { titleOf, whenText } from "./format";
import { placeHref } from "./place";
import { DAY, HOUR, MINUTE, dayOf, parseDuration, toLocal } from "./time";
import type { Alert } from "./types";

/** The editor's longest reminder is one week. */
const READ_AHEAD = 8 * DAY;
/** A reminder that was due while the computer slept is still shown for this long. */
const LATE = 15 * MINUTE;
const CHECK_INTERVAL = 20_000;
const SHOWN_KEY = "reminders";
/** Shown reminders that are remembered, so that a reload or another tab does not repeat them. */
const REMEMBERED = 100;

function dueAt(entry: Entry, { trigger }: Alert): number {
  if (!trigger) return Infinity;
  const { days, ms } = parseDuration(trigger.offset);
  const from = trigger.relativeTo === "end" ? entry.end : entry.start;
  return trigger.when ? Date.parse(trigger.when) : from + days * DAY + ms;
}

function showDue(entries: readonly Entry[]): void {
  const now = Date.now();
  for (const entry of entries) {
    const times = Object.values(entry.event.alerts ?? {}).map((alert) => dueAt(entry, alert));
    const due = Math.max(...times.filter((time) => time <= now));
    if (due < now - LATE) continue;
    const tag = `${entry.key}/${due}`;
    const known = stored.get(SHOWN_KEY);
    const shown: unknown[] = Array.isArray(known) ? known : [];
    if (shown.includes(tag) || !stored.set(SHOWN_KEY, [...shown.slice(-REMEMBERED), tag])) continue;
    const title = titleOf(entry);
    const body = whenText(entry.event);
    const hash = placeHref("day", dayOf(toLocal(entry.start)));
    const action = { label: t("Show"), run: () => navigate(hash) };
    toast(t("Reminder: {title}, {time}", { title: isolate(title), time: body }), { action, durationMs: Infinity });
    notify({ title, body, tag, hash });
  }
}

/** Begins to watch the reminders. Call it once. */
export function startReminders(): void {
  let entries: Entry[] = [];
  let reads = 0;
  const read = async (readCalendars = knownCalendars) => {
    if (accountsWith(CAPABILITY.calendars).length === 0) return;
    const number = ++reads;
    const own = (await readCalendars()).filter(({ owner }) => owner.isUser);
    const { list } = await readEntries(own, { span: { start: Date.now() - LATE, end: Date.now() + READ_AHEAD } });
    if (number === reads) entries = list.filter((entry) => entry.event.alerts && isAttended(entry));
    showDue(entries);
  };
  // After a failure, the next change or hour reads again.
  const refresh = (readCalendars?: typeof loadCalendars) => void read(readCalendars).catch(() => undefined);
  onPush("CalendarEvent", () => refresh());
  onPush("Calendar", () => refresh(loadCalendars));
  setInterval(() => refresh(), HOUR);
  setInterval(() => showDue(entries), CHECK_INTERVAL);
  // Whole days begin at other instants in another zone. This also reads for the first time.
  chosenZone.subscribe(() => refresh());
}
