// Whether the server answers and the login is valid. While it is not, this module asks the server until that changes.

import { type ReadonlySignal, signal } from "@preact/signals";
import { specified } from "./json";
import { type Start, start } from "./start";
import { backOff, backoffMs, retryNow } from "./wait";

export type Connection = "online" | "offline" | "loggedOut" | "otherAccount";

/** A check of the login that takes longer counts as failed. */
const CHECK_TIMEOUT_MS = 15_000;

const current = signal<Connection>("online");

export const connection: ReadonlySignal<Connection> = current;

let successor: string | undefined;

/** Returns the id of the other account that is logged in, if it has this page's address, as a restored one has. */
export function successorId(): string | undefined {
  return successor;
}

export function isLoggedOut(): boolean {
  return current.value === "loggedOut" || current.value === "otherAccount";
}

async function ask(): Promise<Connection> {
  try {
    const response = await fetch("/mail/session", { cache: "no-store", signal: AbortSignal.timeout(CHECK_TIMEOUT_MS) });
    if (response.status === 401 || response.status === 403) return "loggedOut";
    if (!response.ok) return "offline";
    const now = specified<Start>(await response.json());
    successor = now.accountId !== start.accountId && now.address === start.address ? now.accountId : undefined;
    // Another account's token would let this page's waiting requests run with that account's rights.
    if (now.accountId !== start.accountId) return "otherAccount";
    start.csrfToken = now.csrfToken;
    return "online";
  } catch {
    return "offline";
  }
}

let check: Promise<Connection> | undefined;
let isWatching = false;

/** Asks the server about the login, and takes over a new CSRF token. Concurrent callers share one request. */
export function checkConnection(): Promise<Connection> {
  check ??= ask().then((found) => {
    check = undefined;
    const before = current.value;
    if (found !== "offline" || !isLoggedOut()) current.value = found;
    if (found !== "online") void watch();
    else if (before !== "online") retryNow();
    return found;
  });
  return check;
}

async function watch(): Promise<void> {
  if (isWatching) return;
  isWatching = true;
  for (let failures = 1; current.value !== "online"; failures++) {
    await backOff(backoffMs(failures));
    await checkConnection();
  }
  isWatching = false;
}

/** Resolves when the user is logged in. */
export async function loggedIn(signal?: AbortSignal): Promise<void> {
  while (isLoggedOut()) await backOff(60_000, signal);
}

/** Asks at once when the network is back, or when the user returns, perhaps from a login or a logout in another tab. */
export function watchConnection(): void {
  addEventListener("online", retryNow);
  addEventListener("offline", () => void checkConnection());
  addEventListener("focus", retryNow);
  document.addEventListener("visibilitychange", () => document.hidden || void checkConnection());
}
