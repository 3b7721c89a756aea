// The addresses from which the user may send.

import { signal } from "@preact/signals";
import { type Identity, call, onPush, session, start } from "../core";
import { type Address, isSameAddress } from "./content";

declare module "../core/jmap/mail" {
  interface Identity {
    /** Sterna's own property: false for a shared mailbox, another person or a group. */
    isPersonal: boolean;
  }
}

const PROPERTIES = ["name", "email", "replyTo", "bcc", "textSignature", "htmlSignature", "mayDelete", "isPersonal"] as const;

/** That of the user's own address is the first. Empty until `loadIdentities` has been called. */
export const identities = signal<Identity[]>([]);

let state: string | undefined;
let firstLoad: Promise<void> | undefined;

export async function reloadIdentities(): Promise<void> {
  const result = await call("Identity/get", { accountId: start.accountId, ids: null, properties: PROPERTIES });
  const isOwn = (identity: Identity) => Number(!identity.mayDelete && isSameAddress(identity.email, start.address));
  state = result.state;
  identities.value = [...result.list].sort((one, other) => isOwn(other) - isOwn(one));
}

/** Waits for the server only the first time, so that a composer also opens without a connection. */
export async function loadIdentities(): Promise<Identity[]> {
  // A new right to send is not always pushed.
  if (state !== undefined) refreshIdentities();
  else await (firstLoad ??= reloadIdentities().finally(() => (firstLoad = undefined)));
  return identities.value;
}

/** If this fails, the known identities stay. The server checks the sender of each message. */
export function refreshIdentities(): void {
  reloadIdentities().catch(() => undefined);
}

export function followIdentities(): () => void {
  return onPush("Identity", (change) => {
    if (change.accountId === start.accountId && change.state !== state) refreshIdentities();
  });
}

export function addressOf(identity: Identity): Address {
  return { name: identity.name || null, email: identity.email };
}

/** Returns the address of an account that is not the user's own. */
export function ownerOf(accountId: string): string | undefined {
  return accountId === start.accountId ? undefined : session.value.accounts[accountId]?.name;
}
