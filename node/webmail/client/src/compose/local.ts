// Keeps a copy of each draft in the browser until the server has it. Texts are in localStorage, which is written
// before a tab can close. Files, and texts that are too large for it, are in IndexedDB.

import { onLogout, start, stored } from "../core";
import { storeForAccount } from "../core/storage";
import type { Content } from "./content";
import type { Missing } from "./missing";
import { type History, newHistory } from "./versions";

export interface LocalCopy {
  format: 1;
  /** When it was written, in milliseconds. */
  time: number;
  /** Whether the user has pressed Send, and has changed nothing since. */
  isSending: boolean;
  content: Content;
  history: History;
  missing?: Missing | undefined;
}

const PREFIX = "draft.";
const STORE = "drafts";
/** In the place of a part's key, names the text. */
const TEXT = "text";

let isLoggedOut = false;
let database: Promise<IDBDatabase> | undefined;

function databaseName(): string {
  return `sterna-drafts-${start.accountId}/${start.address}`;
}

function openDatabase(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open(databaseName());
    request.onupgradeneeded = () => request.result.createObjectStore(STORE);
    request.onsuccess = () => {
      request.result.onversionchange = () => {
        request.result.close();
        database = undefined;
      };
      resolve(request.result);
    };
    request.onerror = () => reject(new Error("cannot open IndexedDB"));
  });
}

/** Runs a request in a transaction. Returns undefined if the browser refuses it, as it may in a private window. */
async function run<T>(mode: IDBTransactionMode, make: (store: IDBObjectStore) => IDBRequest<T>): Promise<T | undefined> {
  if (isLoggedOut) return undefined;
  try {
    const transaction = (await (database ??= openDatabase())).transaction(STORE, mode);
    const request = make(transaction.objectStore(STORE));
    return await new Promise((resolve) => {
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = () => resolve(undefined);
    });
  } catch {
    database = undefined;
    return undefined;
  }
}

function isCopy(value: unknown): value is LocalCopy {
  return typeof value === "object" && value !== null && "format" in value && value.format === 1;
}

/** Resolves to whether the browser has stored it. */
export async function writeCopy(draft: Omit<LocalCopy, "format" | "time">): Promise<boolean> {
  const { history } = draft;
  const copy: LocalCopy = { format: 1, time: Date.now(), ...draft };
  if (stored.set(PREFIX + history.key, copy)) return true;
  return (await run("readwrite", (store) => store.put(copy, [history.key, TEXT]))) !== undefined;
}

/** Writes a copy for another account with this address, which has none of this one's ids. Returns whether it is stored. */
export function handOverCopy(content: Content, former: History, accountId: string): boolean {
  const fresh = newHistory();
  // The same key makes the copy replace a restored version, which must stay if it may have the files.
  const history = { ...fresh, folder: former.folder, family: former.family, version: former.version, key: content.parts.length > 0 ? fresh.key : former.key };
  const parts = content.parts.map((part) => ({ ...part, blob: null }));
  const answered = content.answered?.accountId === start.accountId ? null : content.answered;
  const copy: LocalCopy = { format: 1, time: Date.now(), isSending: false, content: { ...content, parts, answered }, history };
  return storeForAccount(accountId, PREFIX + history.key, copy);
}

export async function readCopy(key: string): Promise<LocalCopy | undefined> {
  const large = await run<unknown>("readonly", (store) => store.get([key, TEXT]));
  return [stored.get(PREFIX + key), large].filter(isCopy).sort((one, other) => other.time - one.time)[0];
}

export async function removeCopy(key: string): Promise<void> {
  stored.remove(PREFIX + key);
  await run("readwrite", (store) => store.delete(IDBKeyRange.bound([key], [key, []])));
}

/** Returns the keys of the drafts of which anything is stored. */
export async function copyKeys(): Promise<string[]> {
  const small = stored.keys().filter((name) => name.startsWith(PREFIX));
  const large = (await run("readonly", (store) => store.getAllKeys())) ?? [];
  const ofLarge = large.flatMap((key) => (Array.isArray(key) && typeof key[0] === "string" ? [key[0]] : []));
  return [...new Set([...small.map((name) => name.slice(PREFIX.length)), ...ofLarge])];
}

export async function writeFile(key: string, partKey: string, file: Blob): Promise<void> {
  await run("readwrite", (store) => store.put(file, [key, partKey]));
}

export async function readFile(key: string, partKey: string): Promise<Blob | undefined> {
  const file = await run<unknown>("readonly", (store) => store.get([key, partKey]));
  return file instanceof Blob ? file : undefined;
}

export function clearAtLogout(): void {
  onLogout(async () => {
    const cleared = run("readwrite", (store) => store.clear());
    isLoggedOut = true;
    await cleared;
    // Its name has the address. A frozen tab can delay this, so the logout does not wait for it.
    indexedDB.deleteDatabase(databaseName());
  });
}
