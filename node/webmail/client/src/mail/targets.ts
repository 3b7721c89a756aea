// What an action concerns, and how that becomes a list of messages.

import { type EmailFilter, call } from "../core";
import { NEWEST_FIRST } from "./list";
import type { Message } from "./message";
import { storeOf } from "./store";

/** Ids that one query asks for. Each query reads the results before its position again, so they are few and large. */
const QUERIED_IDS = 50_000;

export type Target = {
  accountId: string;
  /** The folder from which the action starts. If the property is missing, it is the open folder. */
  mailboxId?: string | undefined;
  /** Whether it was picked in a list. Mail that has left the list's folder since then stays where it is. */
  isListed?: boolean;
} & (
  | { emailIds: readonly string[] }
  | { threadIds: readonly string[]; /** The messages that the rows show. */ hitIds?: readonly string[] }
  | { filter: EmailFilter; except?: Target }
);

/** Returns the ids of a target's messages. `pick` chooses among the messages of each conversation. */
export async function idsOf(target: Target, pick: (members: Message[]) => Message[]): Promise<string[]> {
  if ("emailIds" in target) return [...target.emailIds];
  const { accountId } = target;
  if ("threadIds" in target) {
    const threads = await storeOf(accountId).readThreads(target.threadIds);
    return threads.flatMap(pick).map(({ id }) => id);
  }
  const found = new Set<string>();
  for (let position = 0; ; position += QUERIED_IDS) {
    const { ids } = await call("Email/query", { accountId, filter: target.filter, sort: NEWEST_FIRST, position, limit: QUERIED_IDS });
    for (const id of ids) found.add(id);
    if (ids.length < QUERIED_IDS) break;
  }
  for (const id of target.except ? await idsOf(target.except, (members) => members) : []) found.delete(id);
  return [...found];
}
