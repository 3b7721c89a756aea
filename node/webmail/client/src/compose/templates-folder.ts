// Finds and creates the folder Templates. No role is registered for it, so its name identifies it.

import { type Mailbox, start } from "../core";
import { createFolder } from "../mail/folder_changes";
import { mailboxByRole, mailboxesOf } from "../mail/mailboxes";

const NAME = "Templates";

export function templatesFolder(accountId: string): Mailbox | undefined {
  const named = mailboxesOf(accountId).filter(({ name }) => name.toLowerCase() === NAME.toLowerCase());
  // Mail that was moved from another server may have all folders below the inbox.
  return named.find(({ parentId }) => parentId === null) ?? named.find(({ parentId }) => parentId === mailboxByRole(accountId, "inbox")?.id);
}

export async function ensureTemplatesFolder(): Promise<string> {
  const { accountId } = start;
  try {
    return templatesFolder(accountId)?.id ?? (await createFolder(accountId, null, NAME));
  } catch (error) {
    // Another window may have been faster, or only the response was lost.
    const made = templatesFolder(accountId);
    if (!made) throw error;
    return made.id;
  }
}
