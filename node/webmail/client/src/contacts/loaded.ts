// Loads what a view of contacts shows, and loads it again after each change.

import { useEffect, useState } from "preact/hooks";

import { contactsVersion } from "./books";

interface Loaded<T> {
  /** It stays while a newer value for the same key is loaded. */
  value?: T;
  error?: unknown;
}

export function useLoaded<T>(key: string, load: (signal: AbortSignal) => Promise<T>): Loaded<T> {
  const version = contactsVersion();
  const [state, setState] = useState<Loaded<T> & { key: string }>();
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    load(signal).then(
      (value) => signal.aborted || setState({ key, value }),
      (error: unknown) => signal.aborted || setState({ key, error }),
    );
    return () => controller.abort();
  }, [key, version]);
  return state?.key === key ? state : {};
}
