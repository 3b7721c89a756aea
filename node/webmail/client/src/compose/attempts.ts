// Notes in the browser which drafts it has asked the server to send. A region that takes over, or a server that is
// restored, can have a draft without its submission. The note then shows that the message may have left.

import { isObject, stored } from "../core";

const KEY = "attempts";
/** The number of drafts that are remembered. */
const KEPT_ATTEMPTS = 50;

/** For a browser that stores nothing. */
const inMemory = new Map<string, string>();

function read(): Record<string, unknown> {
  const all = stored.get(KEY);
  return isObject(all) ? all : {};
}

/** A key that is a number would not keep its place in an object. */
const keyOf = (family: string) => `of ${family}`;

/** Returns a state of the account's Emails from before the first attempt to send a draft of this family. */
export function stateAtAttempt(family: string): string | undefined {
  const state = read()[keyOf(family)];
  return typeof state === "string" ? state : inMemory.get(family);
}

/** Notes an attempt, or with `undefined` forgets it. */
export function noteAttempt(family: string, state: string | undefined): void {
  if (state === undefined) inMemory.delete(family);
  else inMemory.set(family, state);
  stored.set(KEY, Object.fromEntries(Object.entries({ ...read(), [keyOf(family)]: state }).slice(-KEPT_ATTEMPTS)));
}
