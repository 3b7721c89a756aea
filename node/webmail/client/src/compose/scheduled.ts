// The messages that wait on the server to be sent later.

import { computed, signal } from "@preact/signals";
import { Batch, type EmailSubmission, onPush, start } from "../core";
import type { MessageRef } from "./content";

export type Scheduled = Pick<EmailSubmission, "id" | "emailId" | "identityId" | "sendAt" | "envelope">;

/** A message that is held no longer than this only waits for an undo. */
const UNDO_HOLD_SECONDS = 60;

/** In the order of sending. Undefined until it is loaded. */
export const scheduled = signal<Scheduled[] | undefined>(undefined);

export const scheduledCount = computed(() => scheduled.value?.length ?? 0);

export function scheduledOf({ accountId, emailId }: MessageRef): Scheduled | undefined {
  return accountId === start.accountId ? scheduled.value?.find((one) => one.emailId === emailId) : undefined;
}

export function scheduledAt(message: MessageRef): Date | undefined {
  const found = scheduledOf(message);
  return found && new Date(found.sendAt);
}

/** The state of an account that has never sent anything. */
let state = "0";
let loads = 0;
/** The state that the last push has named. */
let pushedState: string | undefined;

/** Returns the scheduled messages. Asks the server only if the page cannot be sure of them. */
export async function currentScheduled(): Promise<Scheduled[]> {
  return pushedState === state ? (scheduled.peek() ?? []) : loadScheduled();
}

/** Loads the list after this page has changed it, because the push may be late. */
export function scheduledHasChanged(): void {
  pushedState = undefined;
  loadScheduled().catch(() => undefined);
}

export async function loadScheduled(): Promise<Scheduled[]> {
  const { accountId } = start;
  const load = ++loads;
  const batch = new Batch();
  const query = batch.add("EmailSubmission/query", { accountId, filter: { undoStatus: "pending" } });
  const got = batch.add("EmailSubmission/get", { accountId, ids: query.ref("/ids"), properties: ["emailId", "identityId", "sendAt", "envelope"] });
  await batch.send();
  const isScheduled = ({ envelope }: Scheduled) => !(Number(envelope?.mailFrom.parameters?.HOLDFOR ?? Infinity) <= UNDO_HOLD_SECONDS);
  const list = got.result.list.filter(isScheduled).sort((one, other) => one.sendAt.localeCompare(other.sendAt));
  if (load !== loads) return list;
  state = query.result.queryState;
  scheduled.value = list;
  return list;
}

/** The first push names the current state, so the start of the page needs no request for this. */
export function followScheduled(): () => void {
  return onPush("EmailSubmission", (change) => {
    if (change.accountId !== start.accountId) return;
    pushedState = change.state;
    // After a failure, the next push or the view loads it again.
    if (change.state !== state) loadScheduled().catch(() => undefined);
  });
}
