// Loads the mailboxes, the quota and the out-of-office reply, and passes pushed changes to the stores.

import { computed, effect, signal } from "@preact/signals";
import { CAPABILITY, type Quota, call, firstMailboxes, hasCapability, onPush, route, start } from "../core";
import { followAbsence } from "./Absence";
import { mailAccounts, mailboxByRole } from "./mailboxes";
import { storeOf } from "./store";
import { shown } from "./views";

/** An account without a limit has none. */
export const quota = signal<Quota | undefined>(undefined);

export const inboxUnread = computed(() => {
  const inbox = mailboxByRole(start.accountId, "inbox");
  return inbox ? storeOf(start.accountId).unreadIn(inbox) : 0;
});

let quotaState: string | undefined;

async function loadQuota(): Promise<void> {
  if (!hasCapability(CAPABILITY.quota)) return;
  // The sidebar does without it, and the next push tries again.
  const result = await call("Quota/get", { accountId: start.accountId, ids: null }).catch(() => undefined);
  quotaState = result?.state;
  if (result) quota.value = result.list.find(({ resourceType }) => resourceType === "octets");
}

/** Whether the page has what it shows first, so that other requests do not delay that. */
const isSettled = computed(() => {
  const view = shown.value;
  if (!["mail", undefined].includes(route.value.path[0]) || typeof view === "string") return true;
  return view !== undefined && (view.list.results.value ?? view.list.error.value) !== undefined;
});

/** Loads the mailboxes of the other accounts, one account after the other. */
async function loadShared(ids: readonly string[]): Promise<void> {
  for (const store of ids.map(storeOf)) if (!store.isLoaded.peek()) await store.sync();
}

export function startMail(): void {
  const own = storeOf(start.accountId);
  onPush(["Email", "Mailbox"], ({ accountId, type, state }) => void storeOf(accountId).pushed(type, state));
  void own.exclusive(() => firstMailboxes().then((all) => own.putMailboxes(all), (error: unknown) => void (own.error.value = error)));
  let hasBegun = false;
  effect(() => {
    if (!hasBegun && !isSettled.value) return;
    void loadShared(mailAccounts().map(({ id }) => id).filter((id) => id !== start.accountId));
    if (hasBegun) return;
    hasBegun = true;
    followAbsence();
    const loaded = loadQuota();
    onPush("Quota", ({ accountId, state }) => void loaded.then(() => (accountId === start.accountId && state !== quotaState ? loadQuota() : undefined)));
  });
}
