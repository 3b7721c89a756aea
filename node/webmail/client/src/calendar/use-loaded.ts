// Loads what a view shows, and loads it again when the calendars change.

import { useEffect, useState } from "preact/hooks";
import { usePush } from "../core";
import { revision } from "./calendars";

export interface Loaded<T> {
  /** The last result. It stays while a newer one is loaded. */
  value?: T;
  error?: unknown;
  /** Whether `value` or `error` belongs to the present `key`. */
  isCurrent: boolean;
  /** Whether it is current, and has the user's last change. */
  isFresh: boolean;
  reload: () => void;
}

/** Calls `load` for each new `key`, and after each change of events. */
export function useLoaded<T>(key: string, load: (signal: AbortSignal) => Promise<T>): Loaded<T> {
  const [state, setState] = useState<{ key?: string; seen?: number; value?: T; error?: unknown }>({});
  const [round, setRound] = useState(0);
  const reload = () => setRound((count) => count + 1);
  const seen = revision.value;
  usePush("CalendarEvent", reload);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    load(signal).then(
      (value) => signal.aborted || setState({ key, seen, value }),
      (error: unknown) => signal.aborted || setState({ key, seen, error }),
    );
    return () => controller.abort();
  }, [key, round, seen]);
  const isCurrent = state.key === key;
  return { value: state.value, error: state.error, isCurrent, isFresh: isCurrent && state.seen === seen, reload };
}
