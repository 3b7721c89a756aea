// What the service worker remembers between its runs. It holds no mail.

import { specified } from "../core/json";
import type { Texts } from "./messages";

export interface Watch {
  accountId: string;
  texts: Texts;
  inboxId: string;
  /** The state of the Emails up to which the user has been notified. */
  emailState: string;
}

const DATABASE = "sterna-notifications";
const STORE = "watch";

function done<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error ?? new Error("cannot use IndexedDB"));
  });
}

async function use<T>(operation: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
  const opening = indexedDB.open(DATABASE);
  opening.onupgradeneeded = () => opening.result.createObjectStore(STORE);
  const database = await done(opening);
  try {
    return await done(operation(database.transaction(STORE, "readwrite").objectStore(STORE)));
  } finally {
    database.close();
  }
}

export async function readWatch(): Promise<Watch | undefined> {
  // Opening would create the database again after a logout.
  if (!(await indexedDB.databases()).some(({ name }) => name === DATABASE)) return undefined;
  return specified<Watch | undefined>(await use<unknown>((store) => store.get(0)));
}

export async function writeWatch(watch: Watch): Promise<void> {
  await use((store) => store.put(watch, 0));
}

export async function removeWatch(): Promise<void> {
  await done(indexedDB.deleteDatabase(DATABASE));
}
