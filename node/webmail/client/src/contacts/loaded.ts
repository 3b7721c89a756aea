// Loads what a view of contacts shows, and loads it again after each change.

import { useEffect, useMemo, useState } from "preact/hooks";

import { contactsVersion } from "./books";

interface Loaded<T> {
  /** It stays while a newer value for the same key is loaded. */
  value?: T;
  error?: unknown;
}

/** Values that are kept for a return to their key, until a book or a card changes. */
const KEPT_VALUES = 30;

export function useLoaded<T>(key: string, load: (signal: AbortSignal) => Promise<T>): Loaded<T> {
  const version = contactsVersion();
  const [state, setState] = useState<Loaded<T> & { key: string }>();
  const kept = useMemo(() => new Map<string, T>(), [version]);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    load(signal).then(
      (value) => {
        if (signal.aborted) return;
        kept.set(key, value);
        for (const old of [...kept.keys()].slice(0, -KEPT_VALUES)) kept.delete(old);
        setState({ key, value });
      },
      (error: unknown) => signal.aborted || setState({ key, error }),
    );
    return () => controller.abort();
  }, [key, version]);
  return state?.key === key ? state : { value: kept.get(key) };
}
