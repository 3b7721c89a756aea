// What this browser stores. The browser may refuse to store anything, so nothing here throws.

import { parseJson } from "./json";
import { start } from "./start";

/** Reads a key that all accounts share. */
export function readLocal(key: string): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

/** Writes a key that all accounts share, or removes it with `null`. Returns whether the browser has accepted that. */
export function writeLocal(key: string, text: string | null): boolean {
  try {
    if (text === null) localStorage.removeItem(key);
    else localStorage.setItem(key, text);
    return true;
  } catch {
    return false;
  }
}

function localKeys(prefix: string): string[] {
  try {
    return Object.keys(localStorage).filter((key) => key.startsWith(prefix));
  } catch {
    return [];
  }
}

const ALL_ACCOUNTS = "sterna-mail/";
// Account ids repeat when a server is set up again, so the address is part of the key.
const prefixOf = (accountId: string) => `${ALL_ACCOUNTS}${accountId}/${start.address}/`;
const PREFIX = prefixOf(start.accountId);

let isClosed = false;

/** JSON values of the account. Logging out removes them. */
export const stored = {
  get: (key: string): unknown => parseJson(readLocal(PREFIX + key)),
  set: (key: string, value: unknown): boolean => !isClosed && writeLocal(PREFIX + key, JSON.stringify(value)),
  remove(key: string): void {
    writeLocal(PREFIX + key, null);
  },
  keys: (): string[] => localKeys(PREFIX).map((key) => key.slice(PREFIX.length)),
};

/** Writes a value for another account that has the user's address. */
export function storeForAccount(accountId: string, key: string, value: unknown): boolean {
  return !isClosed && writeLocal(prefixOf(accountId) + key, JSON.stringify(value));
}

/** Removes the values of accounts that have not logged out, except their unsaved drafts, which exist nowhere else. */
export function clearOtherAccounts(): void {
  for (const key of localKeys(ALL_ACCOUNTS)) if (!key.startsWith(PREFIX) && !key.includes("/draft.")) writeLocal(key, null);
}

const cleanups: (() => void | Promise<void>)[] = [];

/** Registers the removal of something else that the browser stores for the account. */
export function onLogout(cleanup: () => void | Promise<void>): void {
  cleanups.push(cleanup);
}

/** Removes all that is stored for the account. Later writes, such as those of a closing page, are refused. */
export async function clearStorage(): Promise<void> {
  isClosed = true;
  for (const key of stored.keys()) stored.remove(key);
  await Promise.allSettled(cleanups.map(async (cleanup) => cleanup()));
}
