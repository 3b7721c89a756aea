// Decides which messages of a conversation an action concerns, and what it does to each.

import { type Edit, type Message, exists, flagsOf, foldersOf, has, isIn } from "./message";
import { withoutSnooze } from "./snooze_keywords";

/** Where an action starts. */
export interface Origin {
  /** The open folder. A search has none. */
  mailboxId: string | undefined;
  roleOf: (mailboxId: string) => string | null | undefined;
}

function isOnlyIn(message: Message, roles: readonly string[], { roleOf }: Origin): boolean {
  return foldersOf(message).every((id) => roles.includes(roleOf(id) ?? ""));
}

/** Returns the messages that a row stands for: Trash and Junk show only their own, and other folders none of those. */
export function shownMembers(members: readonly Message[], origin: Origin, hitId?: string): Message[] {
  const role = origin.mailboxId === undefined ? undefined : origin.roleOf(origin.mailboxId);
  if (role === "trash" || role === "junk") return members.filter((one) => isIn(one, origin.mailboxId));
  return members.filter((one) => exists(one) && (one.id === hitId || !isOnlyIn(one, ["trash", "junk"], origin)));
}

/**
 * Returns the messages of a conversation that move with it. In a folder, these are the folder's own. From a search,
 * sent messages and drafts stay where they are, unless the conversation has no others.
 */
export function movedMembers(members: readonly Message[], origin: Origin, hits: ReadonlySet<string>): Message[] {
  const inFolder = members.filter((one) => isIn(one, origin.mailboxId));
  if (inFolder.length > 0) return inFolder;
  const present = members.filter(exists);
  const candidates = present.filter((one) => hits.has(one.id) || !isOnlyIn(one, ["trash", "junk"], origin));
  const received = candidates.filter((one) => !isOnlyIn(one, ["sent", "drafts"], origin));
  return [received, candidates].find((some) => some.length > 0) ?? present;
}

/** Returns the messages of a conversation whose keyword changes. One message makes it unread or flagged. */
export function markedMembers(members: readonly Message[], origin: Origin, keyword: string, isSet: boolean): Message[] {
  const isForAll = (keyword === "$seen") === isSet;
  if (isForAll) return members.filter((one) => exists(one) && has(one, keyword) !== isSet);
  return movedMembers(members, origin, new Set()).slice(-1);
}

/** Returns the folders that a message leaves when it moves. */
export function leftFolders(message: Message, origin: Origin): string[] {
  if (origin.mailboxId !== undefined && isIn(message, origin.mailboxId)) return [origin.mailboxId];
  const others = foldersOf(message).filter((id) => origin.roleOf(id) !== "sent");
  return others.length > 0 ? others : foldersOf(message);
}

/** Returns the edit of a move. The keywords tell spam filters and other clients what is junk (RFC 8621 §4.1.1). */
export function moveEdit(message: Message, origin: Origin, destination: string): Edit {
  const left = leftFolders(message, origin).filter((id) => id !== destination);
  const mailboxIds = { ...flagsOf(left, false), [destination]: true };
  const role = origin.roleOf(destination);
  const keywords = withoutSnooze(message);
  if (role === "junk") return { mailboxIds, keywords: { ...keywords, $junk: true, $notjunk: false } };
  const leavesJunk = role !== "trash" && left.some((id) => origin.roleOf(id) === "junk");
  if (leavesJunk) return { mailboxIds, keywords: { ...keywords, $junk: false, $notjunk: true } };
  return Object.keys(keywords).length > 0 ? { mailboxIds, keywords } : { mailboxIds };
}
