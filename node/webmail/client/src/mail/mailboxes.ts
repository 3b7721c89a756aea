// The mailboxes of all accounts: look-ups, names, their order, and the creation of missing ones.

import { effect } from "@preact/signals";
import { CAPABILITY, type Mailbox, accountsWith, call, checkSet, locale, session, start, t } from "../core";
import { storeOf } from "./store";

/** The roles that have a fixed place at the top of the tree. */
const ROLES = ["inbox", "snoozed", "drafts", "sent", "archive", "junk", "trash"];
/** The names on the server are English, as mail programs expect them. */
const NEW_NAMES = { snoozed: "Snoozed", drafts: "Drafts", sent: "Sent", archive: "Archive", junk: "Junk", trash: "Trash" };

export type CreatedRole = keyof typeof NEW_NAMES;

/** A mailbox at its place in the tree. */
export interface Folder {
  mailbox: Mailbox;
  depth: number;
  /** The names from the top of the tree, with slashes between them. */
  path: string;
  /** The ids of the folders above it. */
  ancestors: readonly string[];
  hasChildren: boolean;
}

/** Resolves when the mailboxes of the user's own account are known. */
export const mailboxesReady = new Promise<void>((resolve) => {
  const store = storeOf(start.accountId);
  effect(() => {
    if (store.isLoaded.value) resolve();
  });
});

export function mailboxesOf(accountId: string): readonly Mailbox[] {
  return storeOf(accountId).mailboxes.value;
}

export function mailboxById(accountId: string, id: string): Mailbox | undefined {
  return storeOf(accountId).mailboxesById.value.get(id);
}

export function mailboxByRole(accountId: string, role: string): Mailbox | undefined {
  return mailboxesOf(accountId).find((mailbox) => mailbox.role === role);
}

export function roleName(role: string | null): string | undefined {
  switch (role) {
    case "inbox":
      return t("Inbox");
    case "snoozed":
      return t("Snoozed");
    case "drafts":
      return t("Drafts");
    case "sent":
      return t("Sent");
    case "archive":
      return t("Archive|folder");
    case "junk":
      return t("Junk|folder");
    case "trash":
      return t("Trash");
    default:
      return undefined;
  }
}

export function mailboxName(mailbox: Pick<Mailbox, "name" | "role">): string {
  return roleName(mailbox.role) ?? mailbox.name;
}

/** Returns the accounts with mail, the user's own first. */
export function mailAccounts(): { id: string; name: string }[] {
  return accountsWith(CAPABILITY.mail);
}

export function accountName(accountId: string): string {
  return mailAccounts().find((account) => account.id === accountId)?.name ?? "";
}

/** Returns the folders of an account from top to bottom. */
export function folderTree(accountId: string): Folder[] {
  const collator = new Intl.Collator(locale(), { numeric: true });
  const rank = (mailbox: Mailbox) => (ROLES.includes(mailbox.role ?? "") ? ROLES.indexOf(mailbox.role ?? "") : ROLES.length);
  const sorted = [...mailboxesOf(accountId)].sort(
    (a, b) => rank(a) - rank(b) || a.sortOrder - b.sortOrder || collator.compare(a.name, b.name),
  );
  const children = new Map<string | undefined, Mailbox[]>();
  for (const mailbox of sorted) {
    // Some mail programs keep Sent and Trash below the inbox.
    const parent = rank(mailbox) < ROLES.length ? undefined : mailboxById(accountId, mailbox.parentId ?? "");
    const siblings = children.get(parent?.id) ?? [];
    siblings.push(mailbox);
    children.set(parent?.id, siblings);
  }
  const below = (parent?: Folder): Folder[] =>
    (children.get(parent?.mailbox.id) ?? []).flatMap((mailbox) => {
      const ancestors = parent ? [...parent.ancestors, parent.mailbox.id] : [];
      const path = (parent ? `${parent.path}/` : "") + mailboxName(mailbox);
      const folder = { mailbox, depth: ancestors.length, path, ancestors, hasChildren: children.has(mailbox.id) };
      return [folder, ...below(folder)];
    });
  return below();
}

/** Returns a folder and all that the server has below it, each before its children. */
export function subtree(accountId: string, top: Mailbox): Mailbox[] {
  const all = mailboxesOf(accountId);
  const found = [top];
  for (const parent of found) found.push(...all.filter(({ id, parentId }) => parentId === parent.id && id !== top.id));
  return found;
}

/** Returns whether a folder is somewhere below Trash, so that emptying Trash deletes it. */
export function isDeleted(accountId: string, mailbox: Mailbox): boolean {
  const parent = mailboxById(accountId, mailbox.parentId ?? "");
  return parent !== undefined && (parent.role === "trash" || isDeleted(accountId, parent));
}

/** Returns the role of a folder. A deleted folder counts as Trash. */
export function roleOf(accountId: string, id: string): string | null | undefined {
  const mailbox = mailboxById(accountId, id);
  return mailbox && isDeleted(accountId, mailbox) ? "trash" : mailbox?.role;
}

/** Returns whether a folder has deleted mail or junk. */
export function isDiscarded(accountId: string, id: string): boolean {
  return ["trash", "junk"].includes(roleOf(accountId, id) ?? "");
}

/** Returns the mailbox that a search names by its role, its path or its name. */
export function findMailbox(accountId: string, name: string): Mailbox | undefined {
  const wanted = name.toLowerCase();
  const tree = folderTree(accountId);
  const named =
    tree.find(({ path }) => path.toLowerCase() === wanted) ??
    tree.find(({ mailbox }) => mailbox.name.toLowerCase() === wanted);
  return mailboxByRole(accountId, wanted) ?? named?.mailbox ?? (wanted === "spam" ? mailboxByRole(accountId, "junk") : undefined);
}

/** Returns the mailbox with a role, or else the one with the usual name. */
export function mailboxFor(accountId: string, role: CreatedRole): Mailbox | undefined {
  const hasName = (one: Mailbox) => one.parentId === null && one.name.toLowerCase() === role;
  return mailboxByRole(accountId, role) ?? mailboxesOf(accountId).find((one) => one.role === null && hasName(one));
}

export function mayCreateAtTop(accountId: string): boolean {
  return session.value.accounts[accountId]?.accountCapabilities[CAPABILITY.mail]?.mayCreateTopLevelMailbox === true;
}

/** Returns whether the user can put mail into the mailbox for a role, if need be after creating it. */
export function mayHaveMailbox(accountId: string, role: CreatedRole): boolean {
  return mailboxFor(accountId, role)?.myRights.mayAddItems ?? mayCreateAtTop(accountId);
}

const creations = new Map<string, Promise<string>>();

/** Returns the id of the mailbox with a role, and creates the mailbox if it is missing. */
export async function ensureMailbox(accountId: string, role: CreatedRole): Promise<string> {
  const known = mailboxByRole(accountId, role);
  if (known) return known.id;
  const key = `${accountId} ${role}`;
  const creation = creations.get(key) ?? createMailbox(accountId, role).finally(() => creations.delete(key));
  creations.set(key, creation);
  return creation;
}

async function createMailbox(accountId: string, role: CreatedRole): Promise<string> {
  const store = storeOf(accountId);
  await store.sync();
  const isOwn = accountId === start.accountId;
  const present = mailboxFor(accountId, role);
  if (present?.role === role) return present.id;
  // Mail returns only from a folder with that role, which is the one role that a team's members may give.
  const needsRole = role === "snoozed";
  const create = { made: { name: NEW_NAMES[role], role: isOwn || needsRole ? role : null, isSubscribed: true } };
  let failure: unknown;
  try {
    checkSet(await call("Mailbox/set", present ? { accountId, update: { [present.id]: { role } } } : { accountId, create }));
  } catch (error) {
    // Another window may have been faster, or only the response was lost.
    failure = error;
  }
  await store.sync();
  const made = needsRole ? mailboxByRole(accountId, role) : mailboxFor(accountId, role);
  if (made) return made.id;
  throw failure ?? store.error.peek();
}
