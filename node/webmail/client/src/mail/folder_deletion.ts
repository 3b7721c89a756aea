// Deletes folders, and empties Trash and Junk. A deleted folder moves into Trash, from where it can return as it was.

import { stoppingScheduled } from "../compose";
import { type Mailbox, isolate, navigate, plural, t } from "../core";
import { confirm, toast, toastError } from "../ui";
import { confirmDeletion, deleteAllIn } from "./actions";
import { destroyFolders, updateFolder } from "./folder_changes";
import { ensureMailbox, isDeleted, mailboxById, mailboxFor, mailboxesOf, mayCreateAtTop, roleName, subtree } from "./mailboxes";
import { placeHref } from "./routes";
import { storeOf } from "./store";
import { openMailbox, place } from "./views";

const messagesIn = (folders: readonly Mailbox[]): number => folders.reduce((sum, { totalEmails }) => sum + totalEmails, 0);
const foldersText = (count: number): string =>
  count > 0 ? plural(count, "The folder in it is deleted too.", "The {count} folders in it are deleted too.") : "";

/** Returns whether a folder may be deleted with all below it. Mail programs rely on those with a role. */
export function isDeletable(accountId: string, mailbox: Mailbox): boolean {
  return subtree(accountId, mailbox).every(({ myRights, role }) => myRights.mayDelete && roleName(role) === undefined);
}

/** Shows the inbox if one of these folders is open. */
function leave(accountId: string, folders: readonly Mailbox[]): void {
  const isOpen = place.peek().accountId === accountId && folders.some(({ id }) => id === openMailbox.peek()?.id);
  if (isOpen) navigate(placeHref({ accountId, folder: "inbox" }), { replace: true });
}

/** Destroys the folders that the user was asked about, without those that have left `top` since then. */
async function destroy(accountId: string, top: Mailbox, asked: readonly Mailbox[]): Promise<void> {
  await storeOf(accountId).sync();
  if (mailboxById(accountId, top.id)?.parentId !== top.parentId) return;
  const folders = subtree(accountId, top).filter(({ id }) => asked.some((one) => one.id === id));
  leave(accountId, folders);
  const mailboxIds = folders.map(({ id }) => id).reverse();
  await stoppingScheduled(accountId, { mailboxIds }, () => destroyFolders(accountId, mailboxIds, messagesIn(asked) > 0));
}

async function deleteForGood(accountId: string, mailbox: Mailbox): Promise<void> {
  const all = subtree(accountId, mailbox);
  const count = messagesIn(all);
  const mail = count > 0 ? plural(count, "{count} message is deleted permanently.", "{count} messages are deleted permanently.") : t("It holds no mail.");
  const title = t("Delete the folder {folder}?", { folder: isolate(mailbox.name) });
  const text = `${foldersText(all.length - 1)} ${mail}`.trim();
  if (await confirm({ title, text, action: t("Delete folder"), danger: true })) await destroy(accountId, mailbox, all);
}

async function moveToTrash(accountId: string, mailbox: Mailbox): Promise<void> {
  const { id, name, parentId } = mailbox;
  const trash = await ensureMailbox(accountId, "trash");
  const taken = new Set(mailboxesOf(accountId).filter((one) => one.parentId === trash).map((one) => one.name));
  let free = name;
  for (let number = 2; taken.has(free); number += 1) free = `${name} (${number})`;
  const mailboxIds = subtree(accountId, mailbox).map((one) => one.id);
  const [, resume] = await stoppingScheduled(accountId, { mailboxIds }, () => updateFolder(accountId, id, { parentId: trash, name: free }));
  leave(accountId, subtree(accountId, mailbox));
  const undo = () => updateFolder(accountId, id, { parentId, name }).then(resume, (error) => toastError(error, t("This could not be undone.")));
  toast(t("Folder moved to Trash"), { undo });
}

/** Moves a folder into Trash. Deletes it after asking if it is there, or if the user cannot put it there. */
export async function deleteFolder(accountId: string, mailbox: Mailbox): Promise<void> {
  const trash = mailboxFor(accountId, "trash");
  const isTrashed = mailbox.id === trash?.id || isDeleted(accountId, mailbox);
  const mayTrash = mailbox.myRights.mayRename && (trash?.myRights.mayCreateChild ?? mayCreateAtTop(accountId));
  const deletion = mayTrash && !isTrashed ? moveToTrash : deleteForGood;
  await deletion(accountId, mailbox).catch((error) => toastError(error, t("The folder could not be deleted.")));
}

/** Returns the name of the action that deletes all mail in a folder, if the folder is one for that. */
export function emptyingLabel({ role, myRights }: Mailbox): string | undefined {
  if (!myRights.mayRemoveItems) return undefined;
  return role === "trash" ? t("Empty Trash") : role === "junk" ? t("Empty Junk") : undefined;
}

/** Returns the folders that are deleted when this one is emptied. */
function deletedFolders(accountId: string, mailbox: Mailbox): Mailbox[] {
  if (mailbox.role !== "trash") return [];
  const children = mailboxesOf(accountId).filter((one) => one.parentId === mailbox.id && isDeletable(accountId, one));
  return children.flatMap((one) => subtree(accountId, one));
}

export function isEmpty(accountId: string, mailbox: Mailbox): boolean {
  return mailbox.totalEmails === 0 && deletedFolders(accountId, mailbox).length === 0;
}

/** Deletes all that Trash or Junk has now, after asking. */
export function emptyFolder(accountId: string, mailbox: Mailbox): Promise<void> {
  const folders = deletedFolders(accountId, mailbox);
  return deleteAllIn(accountId, mailbox.id, async (own) => {
    const count = own + messagesIn(folders);
    const text = foldersText(folders.length);
    if (count === 0 && folders.length === 0) return false;
    const isAgreed = await (count > 0 ? confirmDeletion(count, text) : confirm({ title: t("Empty Trash"), text, action: t("Delete permanently"), danger: true }));
    if (isAgreed && folders.length > 0) await destroy(accountId, mailbox, folders);
    return isAgreed;
  });
}
