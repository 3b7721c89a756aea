// Saves a draft on the server. An Email cannot be changed, so each version is a new Email, and the earlier ones are
// destroyed once it exists. A version's Message-ID names its draft, so that one whose response was lost is found too.

import { Batch, type Email, type EmailBodyPart, type EmailFilter, MethodError, call, checkSet, randomId, start } from "../core";
import { ensureMailbox, mailboxByRole } from "../mail/mailboxes";
import { asciiDomain } from "./addressing";
import type { Content, Part } from "./content";
import { emailOf } from "./email";
import { ensureTemplatesFolder, templatesFolder } from "./templates-folder";

/** A state of the account in which a draft's Email existed. */
export interface Sighting {
  state: string;
  messageId: string | null;
}

/** What the server has, or may have, of a draft. */
export interface History {
  /** Names the draft in one browser. If two tabs or devices change a draft, each keeps its own. */
  key: string;
  /** Is the same for all that were opened from one draft. */
  family: string;
  /** The number of the last version whose saving has begun. */
  version: number;
  /** The latest Email that is known to exist. */
  emailId: string | null;
  /** When that Email was last seen. */
  seen?: Sighting;
  /** Earlier Emails that may still exist. */
  replaced: string[];
  /** The Emails that may have been sent. */
  submitted: string[];
  /** Where the versions are, if not in Drafts. */
  folder?: "templates" | undefined;
}

/** How many of the newest Emails of a mailbox are searched for versions. */
const SEARCHED_EMAILS = 50;
const FAMILY_LENGTH = 12;
const KEY_LENGTH = 16;

export function newHistory(draft?: { id: string; messageId: string[] | null }): History {
  const inherited = /^([a-z0-9]+)\.[a-z0-9]+\.\d+@/i.exec(draft?.messageId?.[0] ?? "")?.[1];
  return {
    key: randomId().slice(0, KEY_LENGTH),
    family: inherited ?? (draft?.id ?? randomId()).replace(/[^a-z0-9]/gi, "").slice(-FAMILY_LENGTH),
    version: 0,
    emailId: draft?.id ?? null,
    replaced: [],
    // A tab may have sent it, and have closed before the Email was moved.
    submitted: draft ? [draft.id] : [],
  };
}

export function leaves(part: EmailBodyPart): EmailBodyPart[] {
  return part.subParts?.length ? part.subParts.flatMap((inner) => leaves(inner)) : [part];
}

function newest(batch: Batch, filter: EmailFilter) {
  return batch.add("Email/query", {
    accountId: start.accountId,
    filter,
    sort: [{ property: "receivedAt", isAscending: false }],
    limit: SEARCHED_EMAILS,
  });
}

function newestVersions(batch: Batch, history: History, mailboxId: string) {
  return newest(batch, { inMailbox: mailboxId, ...(!history.folder && { hasKeyword: "$draft" }) });
}

function folderOf(history: History): Promise<string> {
  return history.folder ? ensureTemplatesFolder() : ensureMailbox(start.accountId, "drafts");
}

/** Returns whether an Email is still a draft, or still a template. */
export function isEditable(history: History, email: Pick<Email, "keywords" | "mailboxIds">): boolean {
  return Boolean(history.folder ? email.mailboxIds[templatesFolder(start.accountId)?.id ?? ""] : email.keywords.$draft);
}

/** Adds the calls that find a draft's versions. The returned function gives their ids after the response. */
function findVersions(batch: Batch, history: History, mailboxId: string): () => string[] {
  const { accountId } = start;
  const ids = newestVersions(batch, history, mailboxId).ref("/ids");
  const recent = batch.add("Email/get", { accountId, ids, properties: ["messageId"] });
  const knownIds = [...history.replaced, ...(history.emailId ? [history.emailId] : [])];
  const known = batch.add("Email/get", { accountId, ids: knownIds, properties: ["keywords", "mailboxIds"] });
  const prefix = `${history.family}.${history.key}.`;
  return () => {
    const own = recent.result.list.filter((email) => email.messageId?.[0]?.startsWith(prefix));
    // Another program may have sent one of them, and then it is no draft any more.
    const drafts = known.result.list.filter((email) => isEditable(history, email));
    return [...new Set([...own, ...drafts].map((email) => email.id))];
  };
}

/**
 * Creates a version with those of the parts that are uploaded, and notes it in `history`. Returns the new blob id of
 * each part by its key, because the old ones end with the Email that has them.
 */
export async function createVersion(
  history: History,
  content: Content,
  options: { parts: Part[]; isFinal: boolean },
): Promise<Map<string, string>> {
  const { accountId } = start;
  const mailboxId = await folderOf(history);
  const messageId = `${history.family}.${history.key}.${history.version}@${asciiDomain(content.from.email) ?? "localhost"}`;
  // The server puts images of the text in front of attachments.
  const parts = [...options.parts].sort((one, other) => Number(one.cid === null) - Number(other.cid === null));
  const batch = new Batch();
  const version = emailOf(content, { mailboxId, messageId, parts, isFinal: options.isFinal });
  const draft = history.folder ? { ...version, keywords: { $seen: true as const } } : version;
  const set = batch.add("Email/set", { accountId, create: { draft } });
  const created = batch.add("Email/get", {
    accountId,
    ids: ["#draft"],
    properties: ["bodyStructure", "messageId"],
    bodyProperties: ["blobId", "disposition", "subParts"],
  });
  const versions = findVersions(batch, history, mailboxId);
  await batch.send();
  const missing = set.result.notCreated?.draft;
  if (missing?.type === "blobNotFound") throw new MissingFiles(missing.notFound ?? []);
  checkSet(set.result);
  const [email] = created.result.list;
  if (!email) throw new MethodError("serverUnavailable");
  const files = leaves(email.bodyStructure).filter((part) => part.disposition);
  history.replaced = versions().filter((id) => id !== email.id);
  history.emailId = email.id;
  history.seen = { state: created.result.state, messageId: email.messageId?.[0] ?? null };
  return new Map(parts.flatMap((part, at) => (files[at]?.blobId ? [[part.key, files[at].blobId]] : [])));
}

/** Uploads have expired, or the Email that had the files is gone. */
export class MissingFiles extends Error {
  constructor(readonly blobIds: string[]) {
    super("an attached file does not exist");
  }
}

export async function destroyReplaced(history: History): Promise<void> {
  if (history.replaced.length === 0) return;
  const args = { accountId: start.accountId, destroy: history.replaced, isReplaced: true };
  const result = await call("Email/set", args, { idempotent: true });
  history.replaced = Object.entries(result.notDestroyed ?? {}).flatMap(([id, error]) => (error.type === "notFound" ? [] : [id]));
  if (history.replaced.length > 0) throw new MethodError(result.notDestroyed?.[history.replaced[0] ?? ""]?.type ?? "serverFail");
}

/** Moves the latest version to Trash, where its files stay for an undo, and destroys all others. */
export async function trashVersions(history: History): Promise<void> {
  if (history.version === 0 && history.emailId === null) return;
  const { accountId } = start;
  const batch = new Batch();
  const versions = findVersions(batch, history, await folderOf(history));
  await batch.send();
  const latest = versions().find((id) => id === history.emailId);
  history.replaced = versions().filter((id) => id !== latest);
  await destroyReplaced(history);
  if (latest === undefined) return;
  const update = { [latest]: { mailboxIds: { [await ensureMailbox(accountId, "trash")]: true } } };
  checkSet(await call("Email/set", { accountId, update }, { idempotent: true }));
}

/**
 * Returns whether Sent has a version that this draft has not submitted. Another tab or device has sent it, or the
 * account was restored, which drops the submissions and changes the ids.
 */
export async function isSentElsewhere(history: History): Promise<boolean> {
  if (history.emailId === null) return false;
  const { accountId } = start;
  const batch = new Batch();
  const ids = newest(batch, { inMailbox: await ensureMailbox(accountId, "sent") }).ref("/ids");
  const sent = batch.add("Email/get", { accountId, ids, properties: ["messageId"] });
  await batch.send();
  return sent.result.list.some(({ id, messageId }) => messageId?.[0]?.startsWith(`${history.family}.`) && !history.submitted.includes(id));
}

/** Returns whether Trash has a version that this draft has saved. */
export async function isDiscardedElsewhere(history: History): Promise<boolean> {
  const { accountId } = start;
  const trash = mailboxByRole(accountId, "trash");
  if (!trash) return false;
  const batch = new Batch();
  const trashed = batch.add("Email/get", { accountId, ids: newestVersions(batch, history, trash.id).ref("/ids"), properties: ["messageId"] });
  await batch.send();
  return trashed.result.list.some(({ messageId }) => messageId?.[0]?.startsWith(`${history.family}.${history.key}.`));
}

/** Returns the blob id that a part has in a version which another tab or device has saved. */
export async function findInFamily(history: History, part: Part): Promise<string | undefined> {
  const { accountId } = start;
  const batch = new Batch();
  const ids = newestVersions(batch, history, await folderOf(history)).ref("/ids");
  const drafts = batch.add("Email/get", { accountId, ids, properties: ["messageId", "attachments"] });
  await batch.send();
  const family = drafts.result.list.filter((email) => email.messageId?.[0]?.startsWith(`${history.family}.`));
  const files = family.flatMap((email) => email.attachments);
  return files.find((file) => file.name === part.name && file.size === part.size)?.blobId ?? undefined;
}
