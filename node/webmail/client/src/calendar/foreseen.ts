// Shows a move or a deletion before the server has stored it.

import { signal } from "@preact/signals";
import { revision } from "./calendars";
import type { Entry } from "./entries";
import { spanOf } from "./time";
import type { Changes } from "./types";

interface Foreseen {
  /** Null for a deletion. */
  changes: Changes | null;
  /** The first revision that has the change. */
  stored: number;
}

const foreseen = signal<ReadonlyMap<string, Foreseen>>(new Map());

/** A change of a series or of a meeting first asks a question. */
export const asksNothing = ({ event }: Pick<Entry, "event">): boolean => !event.baseEventId && !event.recurrenceRule && !event.organizerCalendarAddress;

/** Shows a change until a view has loaded it. `writing` resolves to whether it was stored. */
export function foresee(key: string, changes: Changes | null, writing: Promise<boolean>): void {
  const own = { changes, stored: Infinity };
  foreseen.value = new Map(foreseen.peek()).set(key, own);
  void writing.then((isStored) => {
    if (foreseen.peek().get(key) === own) foreseen.value = new Map(foreseen.peek()).set(key, { changes, stored: isStored ? revision.peek() : -1 });
  });
}

/** Applies the changes that entries of the revision `seen` lack. It is reactive. */
export function withForeseen(entries: readonly Entry[], seen: number): Entry[] {
  const all = foreseen.value;
  return entries.flatMap((entry) => {
    const one = all.get(entry.key);
    if (!one || one.stored <= seen) return [entry];
    const event = { ...entry.event, ...one.changes };
    return one.changes ? [{ ...entry, event, ...spanOf(event) }] : [];
  });
}
