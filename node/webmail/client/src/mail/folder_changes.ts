// Creates, changes and destroys folders on the server.

import { type Patch, SetFailure, call, checkSet, t } from "../core";
import { storeOf } from "./store";

/** Maximum length of a name in UTF-8: the server's `maxSizeMailboxName`. */
const NAME_OCTETS = 255;

/** Returns what is wrong with a name for a folder below `parentId`. `id` is the folder that gets the name. */
export function nameProblem(accountId: string, parentId: string | null, name: string, id?: string): string | undefined {
  const trimmed = name.trim();
  if (trimmed === "") return t("Enter a name.");
  if (trimmed.includes("/")) return t("A folder’s name cannot contain a slash.");
  if (new TextEncoder().encode(trimmed).length > NAME_OCTETS) return t("This name is too long.");
  const siblings = storeOf(accountId).mailboxes.peek().filter((one) => one.parentId === parentId && one.id !== id);
  return siblings.some((one) => one.name === trimmed) ? t("There is a folder with this name already.") : undefined;
}

/** Resolves when the store shows the result. */
async function set(accountId: string, changes: Omit<Parameters<typeof call<"Mailbox/set">>[1], "accountId">) {
  try {
    return checkSet(await call("Mailbox/set", { accountId, ...changes }));
  } catch (error) {
    throw error instanceof SetFailure && error.type === "alreadyExists" ? new Error(t("There is a folder with this name already.")) : error;
  } finally {
    await storeOf(accountId).sync();
  }
}

export async function createFolder(accountId: string, parentId: string | null, name: string): Promise<string> {
  const { created } = await set(accountId, { create: { made: { name: name.trim(), parentId, isSubscribed: true } } });
  return created?.made?.id ?? "";
}

export async function updateFolder(accountId: string, id: string, patch: Patch): Promise<void> {
  await set(accountId, { update: { [id]: patch } });
}

/** Destroys folders. Those below another must come before it. Without `withMail`, one that holds mail stays. */
export async function destroyFolders(accountId: string, ids: readonly string[], withMail: boolean): Promise<void> {
  await set(accountId, { destroy: ids, onDestroyRemoveEmails: withMail });
}
