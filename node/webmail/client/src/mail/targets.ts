// What an action concerns, and how that becomes a list of messages.

import { type EmailFilter, call } from "../core";
import type { Message } from "./message";
import { NEWEST_FIRST } from "./orders";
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
  | { filter: EmailFilter; except?: Target; /** Adds the conversations of the results, as they were at this time. */ threadsBefore?: string | undefined }
);

type Picker = (members: Message[], hits: ReadonlySet<string>) => Message[];

async function queryAll(accountId: string, filter: EmailFilter, collapseThreads: boolean): Promise<Set<string>> {
  const found = new Set<string>();
  for (let position = 0; ; position += QUERIED_IDS) {
    const { ids } = await call("Email/query", { accountId, filter, collapseThreads, sort: NEWEST_FIRST, position, limit: QUERIED_IDS });
    for (const id of ids) found.add(id);
    if (ids.length < QUERIED_IDS) return found;
  }
}

async function pickedIds(accountId: string, threadIds: readonly string[], hits: ReadonlySet<string>, pick: Picker): Promise<string[]> {
  const threads = await storeOf(accountId).readThreads(threadIds);
  return threads.flatMap((members) => pick(members, hits)).map(({ id }) => id);
}

/** Returns the ids of a target's messages. `pick` chooses among the messages of each conversation. */
export async function idsOf(target: Target, pick: Picker): Promise<string[]> {
  if ("emailIds" in target) return [...target.emailIds];
  const { accountId } = target;
  if ("threadIds" in target) return pickedIds(accountId, target.threadIds, new Set(target.hitIds), pick);
  const { filter, except, threadsBefore } = target;
  const found = await queryAll(accountId, filter, threadsBefore !== undefined);
  for (const id of except ? await idsOf(except, (members) => members) : []) found.delete(id);
  if (threadsBefore === undefined) return [...found];
  const threadIds = new Set((await storeOf(accountId).read([...found])).map(({ threadId }) => threadId));
  return pickedIds(accountId, [...threadIds], found, (members, hits) => pick(members.filter(({ receivedAt }) => receivedAt < threadsBefore), hits));
}
