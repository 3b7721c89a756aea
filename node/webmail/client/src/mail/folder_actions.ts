// What the user does to folders, and the menu that offers it.

import { CheckCheck, FolderInput, FolderPlus, Pencil, Trash2 } from "lucide";
import { type Mailbox, isolate, navigate, plural, t } from "../core";
import { type MenuItem, confirm, prompt, toast, toastError } from "../ui";
import { emptyFolder, markFolderRead } from "./actions";
import { createFolder, destroyFolders, nameProblem, updateFolder } from "./folder_changes";
import { TOP_LEVEL, chooseFolder } from "./FolderChooser";
import { folderTree, mailboxName, mayCreateAtTop, roleName } from "./mailboxes";
import { placeHref } from "./routes";
import { openMailbox, place } from "./views";

export async function newFolder(accountId: string, parent?: Mailbox): Promise<void> {
  const parentId = parent?.id ?? null;
  const title = parent ? t("New folder in {folder}", { folder: isolate(mailboxName(parent)) }) : t("New folder");
  const name = await prompt({ title, label: t("Name|of a folder"), action: t("Create"), validate: (text) => nameProblem(accountId, parentId, text) });
  if (name !== undefined) await createFolder(accountId, parentId, name).catch((error) => toastError(error, t("The folder could not be created.")));
}

async function rename(accountId: string, mailbox: Mailbox): Promise<void> {
  const validate = (text: string) => nameProblem(accountId, mailbox.parentId, text, mailbox.id);
  const name = await prompt({ title: t("Rename folder"), label: t("Name|of a folder"), value: mailbox.name, action: t("Rename"), validate });
  if (name === undefined) return;
  await updateFolder(accountId, mailbox.id, { name: name.trim() }).catch((error) => toastError(error, t("The folder could not be changed.")));
}

/** Returns a folder and all below it, from top to bottom. */
function subtree(accountId: string, id: string): Mailbox[] {
  return folderTree(accountId).flatMap(({ mailbox, ancestors }) => (mailbox.id === id || ancestors.includes(id) ? [mailbox] : []));
}

/** Returns whether a folder may be renamed and moved. Mail programs rely on those with a role. */
export function isMovable(mailbox: Mailbox): boolean {
  return mailbox.myRights.mayRename && roleName(mailbox.role) === undefined;
}

/** Returns the test for the folders that can become the parent of a folder. */
export function parentsFor(accountId: string, mailbox: Mailbox): (parent: Mailbox) => boolean {
  const own = new Set(subtree(accountId, mailbox.id).map(({ id }) => id));
  return (parent) => parent.myRights.mayCreateChild && parent.id !== mailbox.parentId && !own.has(parent.id);
}

export async function moveFolder(accountId: string, mailbox: Mailbox, parentId: string | null): Promise<void> {
  const moveTo = (id: string | null) => updateFolder(accountId, mailbox.id, { parentId: id });
  const report = (error: unknown) => toastError(error, t("The folder could not be changed."));
  await moveTo(parentId).then(() => toast(t("Folder moved"), { undo: () => void moveTo(mailbox.parentId).catch(report) }), report);
}

async function chooseParent(accountId: string, mailbox: Mailbox): Promise<void> {
  const isParent = parentsFor(accountId, mailbox);
  const parent = await chooseFolder({
    title: t("Move folder to"),
    accountId,
    accepts: (account, other) => account === accountId && isParent(other),
    hasTopLevel: mailbox.parentId !== null && mayCreateAtTop(accountId),
  });
  if (parent) await moveFolder(accountId, mailbox, parent.mailboxId === TOP_LEVEL ? null : parent.mailboxId);
}

async function deleteFolder(accountId: string, mailbox: Mailbox): Promise<void> {
  const all = subtree(accountId, mailbox.id);
  const count = all.reduce((sum, { totalEmails }) => sum + totalEmails, 0);
  const below = all.length > 1 ? plural(all.length - 1, "The folder in it is deleted too.", "The {count} folders in it are deleted too.") : "";
  const mail = count > 0 ? plural(count, "{count} message is deleted permanently.", "{count} messages are deleted permanently.") : t("It holds no mail.");
  const title = t("Delete the folder {folder}?", { folder: isolate(mailbox.name) });
  if (!(await confirm({ title, text: `${below} ${mail}`.trim(), action: t("Delete folder"), danger: true }))) return;
  const isOpen = place.peek().accountId === accountId && all.some(({ id }) => id === openMailbox.peek()?.id);
  if (isOpen) navigate(placeHref({ accountId, folder: "inbox" }), { replace: true });
  const ids = all.map(({ id }) => id).reverse();
  await destroyFolders(accountId, ids).catch((error) => toastError(error, t("The folder could not be deleted.")));
}

/** Returns the name of the action that deletes all mail in a folder, if the folder is one for that. */
export function emptyingLabel({ role, myRights }: Mailbox): string | undefined {
  if (!myRights.mayRemoveItems) return undefined;
  return role === "trash" ? t("Empty Trash") : role === "junk" ? t("Empty Junk") : undefined;
}

export function folderMenu(accountId: string, mailbox: Mailbox): MenuItem[] {
  const { myRights, id } = mailbox;
  const emptying = emptyingLabel(mailbox);
  const mayDelete = myRights.mayDelete && roleName(mailbox.role) === undefined;
  return [
    { label: t("Mark all as read"), icon: CheckCheck, disabled: !myRights.maySetSeen || mailbox.unreadEmails === 0, run: () => void markFolderRead(accountId, id) },
    myRights.mayCreateChild && { label: t("New subfolder"), icon: FolderPlus, run: () => void newFolder(accountId, mailbox) },
    isMovable(mailbox) && { label: t("Rename"), icon: Pencil, run: () => void rename(accountId, mailbox) },
    isMovable(mailbox) && { label: t("Move folder"), icon: FolderInput, run: () => void chooseParent(accountId, mailbox) },
    (mayDelete || emptying !== undefined) && "separator",
    emptying !== undefined && { label: emptying, icon: Trash2, danger: true, disabled: mailbox.totalEmails === 0, run: () => void emptyFolder(accountId, id) },
    mayDelete && { label: t("Delete folder"), icon: Trash2, danger: true, run: () => void deleteFolder(accountId, mailbox) },
  ];
}
