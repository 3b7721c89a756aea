// Loads what a view shows, and loads it again when the calendars change.

import { useEffect, useMemo, useState } from "preact/hooks";
import { usePush } from "../core";
import { revision } from "./calendars";

/** Results that are kept for a return to their key. */
const KEPT_RESULTS = 8;

export interface Loaded<T> {
  /** The last result. It stays while a newer one is loaded. */
  value?: T;
  error?: unknown;
  /** Whether `value` or `error` belongs to the present `key`. */
  isCurrent: boolean;
  /** Whether it is current, and has the user's last change. */
  isFresh: boolean;
  /** The revision that `value` has. */
  seen: number;
  reload: () => void;
}

/** Calls `load` for each new `key`, and after each change of events. */
export function useLoaded<T>(key: string, load: (signal: AbortSignal) => Promise<T>): Loaded<T> {
  const [state, setState] = useState<{ key?: string; seen?: number; value?: T; error?: unknown }>({});
  const [round, setRound] = useState(0);
  const reload = () => setRound((count) => count + 1);
  const seen = revision.value;
  usePush("CalendarEvent", reload);
  const kept = useMemo(() => new Map<string, T>(), [round, seen]);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    load(signal).then(
      (value) => {
        if (signal.aborted) return;
        kept.set(key, value);
        for (const old of [...kept.keys()].slice(0, -KEPT_RESULTS)) kept.delete(old);
        setState({ key, seen, value });
      },
      (error: unknown) => signal.aborted || setState({ key, seen, error }),
    );
    return () => controller.abort();
  }, [key, round, seen]);
  const shown: typeof state = state.key !== key && kept.has(key) ? { key, seen, value: kept.get(key) } : state;
  const isCurrent = shown.key === key;
  return { value: shown.value, error: shown.error, isCurrent, isFresh: state.key === key && state.seen === seen, seen: shown.seen ?? 0, reload };
}
