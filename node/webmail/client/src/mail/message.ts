// What the list knows of a message, and the edits that change it.

import type { EmailAddress } from "../core";

/** The server reads these from its index alone. */
export const STATE_PROPERTIES = ["threadId", "mailboxIds", "keywords", "receivedAt"] as const;
/** What a row needs of the other messages of its conversation. */
export const MEMBER_PROPERTIES = [...STATE_PROPERTIES, "from", "hasAttachment"] as const;
/** What a row needs of the message that it shows. */
export const ROW_PROPERTIES = [...MEMBER_PROPERTIES, "to", "subject", "preview", "size"] as const;

type Flags = Readonly<Record<string, boolean>>;

/** A message that no longer exists has no mailboxes. */
export interface Message {
  id: string;
  threadId: string;
  mailboxIds: Flags;
  keywords: Flags;
  receivedAt: string;
  from?: EmailAddress[] | null;
  to?: EmailAddress[] | null;
  hasAttachment?: boolean;
  subject?: string | null;
  preview?: string;
  size?: number;
}

/** The mailboxes and keywords to add (`true`) and to remove (`false`). Leaving the last mailbox destroys a message. */
export interface Edit {
  mailboxIds?: Flags;
  keywords?: Flags;
}

export const isIn = (message: Message, mailboxId: string | undefined): boolean =>
  mailboxId !== undefined && message.mailboxIds[mailboxId] === true;
export const has = (message: Message, keyword: string): boolean => message.keywords[keyword] === true;
export const foldersOf = (message: Message): string[] => Object.keys(message.mailboxIds);
export const exists = (message: Message): boolean => foldersOf(message).length > 0;
export const isUnread = (message: Message): boolean => !has(message, "$seen") && !has(message, "$draft");

export function destroyed(id: string, known?: Message): Message {
  return { id, threadId: "", keywords: {}, receivedAt: "", ...known, mailboxIds: {} };
}

export function edited(message: Message, edit: Edit): Message {
  const merged = (present: Flags, changes: Flags = {}): Flags =>
    Object.fromEntries(Object.entries({ ...present, ...changes }).filter(([, isSet]) => isSet));
  return {
    ...message,
    mailboxIds: merged(message.mailboxIds, edit.mailboxIds),
    keywords: merged(message.keywords, edit.keywords),
  };
}

/** Returns the part of an edit that changes the message, or nothing if no part does. */
export function effective(message: Message, edit: Edit): Edit | undefined {
  const differing = (present: Flags, changes: Flags = {}) =>
    Object.entries(changes).filter(([key, isSet]) => (present[key] === true) !== isSet);
  const mailboxIds = differing(message.mailboxIds, edit.mailboxIds);
  const keywords = differing(message.keywords, edit.keywords);
  if (mailboxIds.length + keywords.length === 0) return undefined;
  return { mailboxIds: Object.fromEntries(mailboxIds), keywords: Object.fromEntries(keywords) };
}

/** Returns the edit that takes back `done`. After a move, the message gets exactly the folders that it had. */
export function reversal(before: Message, done: Edit, now: Message): Edit {
  const keywords = Object.fromEntries(Object.keys(done.keywords ?? {}).map((keyword) => [keyword, has(before, keyword)]));
  if (Object.keys(done.mailboxIds ?? {}).length === 0) return { keywords };
  return { keywords, mailboxIds: { ...flagsOf(foldersOf(now), false), ...before.mailboxIds } };
}

export function flagsOf(keys: readonly string[], isSet: boolean): Flags {
  return Object.fromEntries(keys.map((key) => [key, isSet]));
}

/** Returns an edit as a PatchObject (RFC 8620 §5.3). */
export function patchOf(edit: Edit): Record<string, true | null> {
  const patch: Record<string, true | null> = {};
  for (const property of ["mailboxIds", "keywords"] as const) {
    for (const [key, isSet] of Object.entries(edit[property] ?? {})) {
      patch[`${property}/${key.replaceAll("~", "~0").replaceAll("/", "~1")}`] = isSet ? true : null;
    }
  }
  return patch;
}
