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

interface Sender {
  email: string;
  name: string;
  isPersonal: boolean;
}

/** Returns an address without its `+detail` (RFC 5233). */
function withoutDetail(email: string): string {
  return email.replace(/\+[^@]*@/, "@");
}

/** Returns the same text for all spellings of an address: in any case, with needless quotes, or with a domain in Unicode. */
function keyOf(email: string): string {
  const user = email.slice(0, email.lastIndexOf("@") + 1).replace(/^"(.*)"@$/, "$1@");
  return user.toLowerCase() + (asciiDomain(email) ?? email);
}

/** Returns the domain of an address in ASCII and in lower case, if it is valid. */
export function asciiDomain(email: string): string | undefined {
  try {
    return new URL(`http://${email.slice(email.lastIndexOf("@") + 1)}`).hostname;
  } catch {
    return undefined;
  }
}

/**
 * Returns the identity from which a message is answered. The first of `identities` is the default. `owner` is the
 * address of the shared account that has the message.
 */
export function replyIdentity<I extends Sender>(heading: Heading, identities: I[], owner: string | undefined): I | undefined {
  const byKey = new Map([...identities].reverse().map((one) => [keyOf(one.email), one]));
  const find = (email: string) => byKey.get(keyOf(email));
  const all = (emails: string[]) => emails.flatMap((email) => find(email) ?? find(withoutDetail(email)) ?? []);
  const addressed = all([...heading.to, ...heading.cc].map((one) => one.email).concat(heading.deliveredTo));
  const authors = all(heading.from.map((one) => one.email));
  const shared = owner === undefined ? undefined : find(owner);
  // The aliases of a shared mailbox have its name.
  if (shared) return [...authors, ...addressed].find((one) => !one.isPersonal && one.name === shared.name) ?? shared;
  // Without Delivered-To it is the copy of a message that the user has sent.
  const sentAs = heading.deliveredTo.length === 0 ? authors[0] : undefined;
  return sentAs ?? addressed.find((one) => one.isPersonal) ?? identities[0];
}

/**
 * Returns the user's addresses: the personal ones, and in a shared mailbox also those of that mailbox. A group is not
 * among them, even if the user may send in its name, because its other members need the reply.
 */
export function ownAddresses(identities: Sender[], owner: string | undefined): string[] {
  const shared = identities.find((one) => isSameAddress(one.email, owner ?? ""));
  const own = identities.filter((one) => one.isPersonal || one.name === shared?.name);
  return [...own.map(({ email }) => email), ...(owner === undefined ? [] : [owner])];
}

/**
 * Returns the recipients of a reply from `sender`. `own` get it only if there is no other recipient. Bcc is never
 * taken over.
 */
export function replyRecipients(heading: Heading, kind: ReplyKind, own: string[], sender = ""): { to: Address[]; cc: Address[] } {
  const list = heading.listPost.flatMap((url) => parseMailto(url).to).slice(0, 1);
  if (kind === "list" && list.length > 0) return { to: list, cc: [] };
  const keys = new Set(own.map(keyOf));
  const isOwn = ({ email }: Address) => keys.has(keyOf(email)) || keys.has(keyOf(withoutDetail(email)));
  const others = (addresses: Address[]) => distinct(addresses.filter((one) => !isOwn(one)));
  const { from, replyTo, to, cc } = heading;
  const followup = others(heading.followupTo);
  if (kind === "all" && followup.length > 0) return { to: followup, cc: [] };
  const isOwnMessage = from.length > 0 && from.every((one) => isOwn(one) || isSameAddress(one.email, sender));
  // A web form sends from the user's own address to the same, and names the visitor in Reply-To.
  const choices = (isOwnMessage ? [to, replyTo, cc] : [replyTo, from]).map(others);
  const first = choices.find((some) => some.length > 0) ?? [];
  const rest = distinct(others([...to, ...cc]), first);
  if (first.length > 0) return { to: first, cc: kind === "all" ? rest : [] };
  if (kind === "all" && rest.length > 0) return { to: rest, cc: [] };
  return { to: [replyTo, from, to, cc].map((some) => distinct(some)).find((some) => some.length > 0) ?? [], cc: [] };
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
