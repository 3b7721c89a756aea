// Decides sender, recipients, subject and references of a reply.

import { type Address, distinct, isSameAddress } from "./content";
import { parseMailto } from "./mailto";

export type ReplyKind = "sender" | "all" | "list";

/** The header of the message that is answered. */
export interface Heading {
  from: Address[];
  to: Address[];
  cc: Address[];
  replyTo: Address[];
  /** Mail-Followup-To, by which the member of a list says where replies to all go. */
  followupTo: Address[];
  /** The URLs of List-Post (RFC 2369 §3.4). */
  listPost: string[];
  /** The addresses to which the message was delivered. They differ from `to` for Bcc and lists. */
  deliveredTo: string[];
}

/** Identifiers that References keeps: the first, which names the thread, and the latest. */
const KEPT_REFERENCES = 20;

/**
 * Returns the identity from which a message is answered. The first of `identities` is the default. `owner` is the
 * address of the shared account that has the message.
 */
export function replyIdentity<I extends { email: string; name: string; isPersonal: boolean }>(
  heading: Heading,
  identities: I[],
  owner: string | undefined,
): I | undefined {
  const find = (email: string) => identities.find((one) => isSameAddress(one.email, email));
  const all = (emails: string[]) => emails.flatMap((email) => find(email) ?? find(email.replace(/\+[^@]*@/, "@")) ?? []);
  const addressed = all([...heading.to, ...heading.cc].map((one) => one.email).concat(heading.deliveredTo));
  const authors = all(heading.from.map((one) => one.email));
  const shared = owner === undefined ? undefined : find(owner);
  // The aliases of a shared mailbox have its name.
  if (shared) return [...authors, ...addressed].find((one) => !one.isPersonal && one.name === shared.name) ?? shared;
  // Without Delivered-To it is the copy of a message that the user has sent.
  const sentAs = heading.deliveredTo.length === 0 ? authors[0] : undefined;
  return sentAs ?? addressed.find((one) => one.isPersonal) ?? identities[0];
}

/** Returns the recipients of a reply. `own` are the addresses that must not get it. Bcc is never taken over. */
export function replyRecipients(heading: Heading, kind: ReplyKind, own: Address[]): { to: Address[]; cc: Address[] } {
  const list = heading.listPost.flatMap((url) => parseMailto(url).to).slice(0, 1);
  if (kind === "list" && list.length > 0) return { to: list, cc: [] };
  const isOwnMessage = heading.from.length > 0 && distinct(heading.from, own).length === 0;
  const authors = heading.replyTo.length > 0 ? heading.replyTo : heading.from;
  // A web form sends from the user's own address, and names the visitor in Reply-To.
  const isToSelf = distinct(heading.to, own).length === 0;
  const first = distinct(isOwnMessage && !isToSelf ? heading.to : authors);
  if (kind !== "all") return { to: first, cc: [] };
  const followup = distinct(heading.followupTo, own);
  if (followup.length > 0) return { to: followup, cc: [] };
  const to = distinct(first, own);
  const cc = distinct([...heading.to, ...heading.cc], [...own, ...to]);
  if (to.length > 0) return { to, cc };
  return { to: cc.length > 0 ? cc : first, cc: [] };
}

export function replySubject(subject: string): string {
  return `Re: ${subject.replace(/^(\s*(re|aw|sv|antw|回复|答复|回覆)(\[\d+\])?\s*[:：])+/i, "").trim()}`;
}

export function forwardSubject(subject: string): string {
  return `Fwd: ${subject.replace(/^(\s*(fwd?|wg|转发|轉寄)\s*[:：])+/i, "").trim()}`;
}

/** Returns those identifiers that can be written into a header. */
export function validIds(ids: string[] | null): string[] {
  return (ids ?? []).filter((id) => /^[!-;=?-~]{1,900}$/.test(id));
}

/** Returns the References of a reply (RFC 5322 §3.6.4). */
export function replyReferences(parent: Record<"messageId" | "inReplyTo" | "references", string[] | null>): string[] {
  const before = parent.references ?? (parent.inReplyTo?.length === 1 ? parent.inReplyTo : []);
  const ids = [...new Set(validIds([...before, ...(parent.messageId ?? [])]))];
  return ids.length > KEPT_REFERENCES ? [...ids.slice(0, 1), ...ids.slice(1 - KEPT_REFERENCES)] : ids;
}
