// The user's preferences. They are stored in the account, so they follow the user to other browsers.

import { type Signal, signal } from "@preact/signals";
import { http } from "./http";
import { specified } from "./json";
import { start } from "./start";

interface Entry {
  signal: Signal<unknown>;
  /** Turns a stored value into a valid one. */
  read: (value: unknown) => unknown;
  /** The value that the server has. */
  saved: unknown;
}

const entries = new Map<string, Entry>();
let saving = Promise.resolve();
let tabs: BroadcastChannel | undefined;
let report: (error: unknown) => void = () => undefined;

/** Stores a preference's current value, or restores the stored one if that fails. */
async function save(key: string, entry: Entry): Promise<void> {
  const value = entry.signal.peek();
  if (value === entry.saved) return;
  try {
    await http("/mail/preferences", { method: "PATCH", json: { [key]: value }, idempotent: true, keepalive: true });
    entry.saved = value;
    tabs?.postMessage([key, value]);
  } catch (error) {
    if (entry.signal.peek() === value) entry.signal.value = entry.saved;
    report(error);
  }
}

function define<T>(key: string, read: (value: unknown) => T): Signal<T> {
  if (!entries.has(key)) {
    const saved = read(start.preferences[key]);
    const entry: Entry = { signal: signal(saved), read, saved };
    entries.set(key, entry);
    // One request at a time, so that the last change wins.
    entry.signal.subscribe(() => void (saving = saving.then(() => save(key, entry))));
  }
  return specified<Signal<T>>(entries.get(key)?.signal);
}

/** Returns the signal of a preference. Assigning to it stores the value. */
export function preference(key: string, fallback: boolean): Signal<boolean>;
export function preference(key: string, fallback: number): Signal<number>;
export function preference(key: string, fallback: string): Signal<string>;
export function preference(key: string, fallback: unknown): Signal<unknown> {
  return define(key, (value) => (typeof value === typeof fallback ? value : fallback));
}

export function choicePreference<const T extends string | number>(key: string, choices: readonly T[], fallback: NoInfer<T>): Signal<T> {
  return define(key, (value) => choices.find((choice) => choice === value) ?? fallback);
}

export function listPreference(key: string): Signal<string[]> {
  return define(key, (value) => (Array.isArray(value) ? value.filter((item) => typeof item === "string") : []));
}

/** Follows the changes in other tabs. `onFailure` is called when a change cannot be stored. */
export function watchPreferences(onFailure: (error: unknown) => void): void {
  report = onFailure;
  tabs = new BroadcastChannel(`sterna-preferences/${start.accountId}`);
  tabs.onmessage = (event) => {
    const [key, value] = specified<[string, unknown]>(event.data);
    start.preferences[key] = value;
    const entry = entries.get(key);
    if (!entry) return;
    entry.saved = entry.read(value);
    entry.signal.value = entry.saved;
  };
}
