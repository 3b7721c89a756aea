// Derives conditions of rules, and entries of the blocked senders, from a message. Its sender has chosen all of it.

import type { Condition, RuleField } from "../../../../console/src/assets/shared/host.js";
import type { Email, Mailbox } from "../core";

export type Sample = Pick<Email, "from" | "to" | "cc" | "subject" | "headers">;

/** All rules share one script of 60 KiB, and the start of a text is enough for "contains". */
const TEXT_CHARACTERS = 200;
/** What mail programs put before the subject of a reply or forward. */
const PREFIXES = /^(?:(?:re|fwd?|aw|wg|sv|tr|回复|答复|转发) ?(?:\[\d+\])? ?[:：] *)+/i;

/** Returns the start of a text, up to its first control character. */
const firstLine = (text: string): string => [...(/^\P{Cc}*/u.exec(text.trim().slice(0, 2 * TEXT_CHARACTERS))?.[0] ?? "")].slice(0, TEXT_CHARACTERS).join("").trim();

/** Returns a condition that the message meets for each field that it has. The first is the most likely to be meant. */
export function conditionsOf({ from, to, cc, subject, headers }: Sample, own: string): Condition[] {
  const listField = headers.find(({ name }) => name.toLowerCase() === "list-id")?.value.slice(0, 2000) ?? "";
  // RFC 2919 §3: the phrase before the identifier may change.
  const list = /<[^<>]+>(?=[^<>]*$)/.exec(listField)?.[0] ?? listField;
  const recipient = (all: { email: string }[]) => (all.find(({ email }) => email.toLowerCase() === own.toLowerCase()) ?? all[0])?.email;
  const texts: [RuleField, string | undefined][] = [
    ["list", list],
    ["from", from?.[0]?.email],
    ["subject", firstLine(subject ?? "").replace(PREFIXES, "")],
    ["to", recipient(to ?? [])],
    ["to_or_cc", recipient([...(to ?? []), ...(cc ?? [])])],
  ];
  return texts.flatMap(([field, text = ""]) => {
    const value = firstLine(text);
    const isWhole = field !== "list" && field !== "subject" && value === text;
    return value ? [{ field, comparison: isWhole ? "is" : "contains", value }] : [];
  });
}

/** What can be blocked of an address: `name` is shown, and `entry` is sent. */
export interface Blockable {
  name: string;
  entry: string;
}

/** Returns the address and the domain of a sender. Each is missing if it would block one of the `own` addresses. */
export function blockable(email: string, own: string[]): { address?: Blockable; domain?: Blockable } {
  const [, quoted, plain, domain = ""] = /^(?:"([^"\\\p{C}]+)"|([^"\\\p{C}]+))@([\p{L}\p{M}\p{N}-]+(?:\.[\p{L}\p{M}\p{N}-]+)+)$/u.exec(email.slice(0, 1000).toLowerCase()) ?? [];
  const local = quoted ?? plain;
  if (local === undefined) return {};
  const mine = own.map((address) => address.toLowerCase());
  if (mine.includes(`${local}@${domain}`) || mine.includes(`${local.split("+")[0]}@${domain}`)) return {};
  const isOwnDomain = mine.some((address) => address.endsWith(`@${domain}`) || address.endsWith(`.${domain}`));
  // Without the quotes, the server would read `*@a.example` as a domain, and `a.example,b@c.example` as two entries.
  const address = { name: `${local}@${domain}`, entry: `"${local}"@${domain}` };
  return isOwnDomain ? { address } : { address, domain: { name: domain, entry: domain } };
}

/** Returns the names by which rules know the folders. */
export function folderNames(mailboxes: readonly Pick<Mailbox, "id" | "name" | "parentId" | "role">[]): string[] {
  const byId = new Map(mailboxes.map((mailbox) => [mailbox.id, mailbox]));
  const path = (id: string | null): string[] => {
    const mailbox = byId.get(id ?? "");
    return mailbox ? [...path(mailbox.parentId), mailbox.role === "inbox" ? "INBOX" : mailbox.name] : [];
  };
  return mailboxes.map(({ id }) => path(id).join("/")).sort();
}
