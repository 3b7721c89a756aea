// Lists entries under their days.

import { t } from "../core";
import { type Entry, answerOf } from "./entries";
import { answerText, dayText, placeText, timeOnDay, titleOf, whenText } from "./format";
import { addDays, dayOf, spanOfDays, toLocal, today } from "./time";

export type OnOpen = (entry: Entry, anchor: Element) => void;

/** Returns the class that shows whether the calendar's owner takes part. */
export const classOf = (entry: Entry): string =>
  `is-${entry.event.status === "cancelled" ? "cancelled" : (answerOf(entry) ?? "accepted")}`;

/** Returns what that class shows, for an event at which the owner is not plainly expected. */
function stateText(entry: Entry): string | undefined {
  const answer = answerOf(entry);
  if (entry.event.status === "cancelled") return t("Cancelled");
  return answer && answer !== "accepted" ? answerText(answer) : undefined;
}

/** Returns the name of an entry for screen readers. */
export const labelOf = (entry: Entry): string =>
  [titleOf(entry), whenText(entry.event), placeText(entry.event), stateText(entry)].filter(Boolean).join(", ");

export type Days = [day: string, entries: Entry[]][];

/** Returns each day from `first` up to `end` that has entries. A long entry is on all its days. */
export function byEachDay(entries: readonly Entry[], first: string, end: string): Days {
  const days: Days = [];
  for (let day = first; day < end; day = addDays(day, 1)) {
    const span = spanOfDays(day);
    const listed = entries.filter((entry) => entry.start < span.end && (entry.end > span.start || entry.start >= span.start));
    if (listed.length > 0) days.push([day, listed]);
  }
  return days;
}

/** Returns the days on which entries begin, in the order of the entries. */
export function byFirstDay(entries: readonly Entry[]): Days {
  const days = new Map<string, Entry[]>();
  for (const entry of entries) {
    const day = dayOf(toLocal(entry.start));
    days.set(day, [...(days.get(day) ?? []), entry]);
  }
  return [...days];
}

function Row({ entry, day, onOpen }: { entry: Entry; day: string; onOpen: OnOpen }) {
  const details = [placeText(entry.event), stateText(entry)].filter(Boolean);
  return (
    <li>
      <button type="button" class={`agenda-entry ${classOf(entry)}`} style={{ "--color": entry.calendar.color }} data-entry={entry.key} onClick={(event) => onOpen(entry, event.currentTarget)}>
        <span class="agenda-time">{timeOnDay(entry, day)}</span>
        <bdi class="agenda-title truncate">{titleOf(entry)}</bdi>
        {details.length > 0 && <bdi class="agenda-place truncate">{details.join(" · ")}</bdi>}
      </button>
    </li>
  );
}

export function Agenda({ days, onOpen }: { days: Days; onOpen: OnOpen }) {
  const now = today();
  const heading = (day: string) =>
    dayText(day, { weekday: "long", month: "long", day: "numeric", year: day.slice(0, 4) === now.slice(0, 4) ? undefined : "numeric" });
  return (
    <div class="agenda">
      {days.map(([day, entries]) => (
        <div key={day} class={day === now ? "agenda-day is-today" : "agenda-day"}>
          <h2>{day === now ? `${t("Today")} · ${heading(day)}` : heading(day)}</h2>
          <ul>{entries.map((entry) => <Row key={entry.key} entry={entry} day={day} onOpen={onOpen} />)}</ul>
        </div>
      ))}
    </div>
  );
}
