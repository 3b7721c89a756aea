// The JMAP session object (RFC 8620 §2). Its URLs are not used: the page may only connect to its own origin, which a
// proxy can hide from the server.

import { type ReadonlySignal, signal } from "@preact/signals";
import { http } from "../http";
import { specified } from "../json";
import { start } from "../start";
import { CAPABILITY } from "./capabilities";
import { takeEarly } from "./early";
import type { Id } from "./standard";

type Capabilities = Record<string, Record<string, unknown> | undefined>;

export interface Account {
  name: string;
  isPersonal: boolean;
  isReadOnly: boolean;
  accountCapabilities: Capabilities;
}

export interface Session {
  capabilities: Capabilities;
  accounts: Record<Id, Account>;
  primaryAccounts: Record<string, Id>;
  username: string;
  state: string;
}

const current = signal<Session>({ capabilities: {}, accounts: {}, primaryAccounts: {}, username: "", state: "" });

export const session: ReadonlySignal<Session> = current;

export async function loadSession(): Promise<void> {
  const loaded = specified<Session>((await takeEarly("session")) ?? (await (await http("/jmap/session")).json()));
  // A GET needs no CSRF token, so it also succeeds after another account has logged in.
  if (loaded.primaryAccounts[CAPABILITY.mail] === start.accountId) current.value = loaded;
}

let requestedState: string | undefined;

/** Reloads the session object if a response names another state. */
export function followSessionState(state: string): void {
  const known = current.peek().state;
  if (!known || state === known || state === requestedState) return;
  requestedState = state;
  loadSession().catch(() => (requestedState = undefined));
}

/** Returns the accounts that have a capability: the user's own, then the others by name. */
export function accountsWith(capability: string): (Account & { id: Id })[] {
  return Object.entries(current.value.accounts)
    .filter(([, account]) => account.accountCapabilities[capability])
    .map(([id, account]) => ({ id, ...account }))
    .sort((one, other) => Number(other.isPersonal) - Number(one.isPersonal) || one.name.localeCompare(other.name));
}

export function hasCapability(capability: string): boolean {
  return capability in current.value.capabilities;
}

/** Returns the limits of the server and of the user's account. The fallbacks are those that RFC 8620 §2 suggests. */
export function limits() {
  const { capabilities, accounts } = current.peek();
  const own = accounts[start.accountId]?.accountCapabilities;
  const all = { ...capabilities[CAPABILITY.core], ...own?.[CAPABILITY.mail], ...own?.[CAPABILITY.submission] };
  const limit = (name: string, fallback: number) => (typeof all[name] === "number" ? all[name] : fallback);
  return {
    maxObjectsInGet: limit("maxObjectsInGet", 500),
    maxObjectsInSet: limit("maxObjectsInSet", 500),
    maxCallsInRequest: limit("maxCallsInRequest", 16),
    maxSizeUpload: limit("maxSizeUpload", 50_000_000),
    maxSizeRequest: limit("maxSizeRequest", 10_000_000),
    maxSizeAttachmentsPerEmail: limit("maxSizeAttachmentsPerEmail", 50_000_000),
    maxDelayedSend: limit("maxDelayedSend", 0),
  };
}
