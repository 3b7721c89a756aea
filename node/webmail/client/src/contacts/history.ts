// The people to whom the user has written, from the folder Sent.

import { Batch, start } from "../core";
import type { EmailFilter } from "../core";
import { mailboxByRole, mailboxesReady } from "../mail/mailboxes";
import { candidateOf } from "./ranking";
import type { Candidate } from "./ranking";
import { isValidAddress, keyOf } from "./recipients";
import type { Recipient } from "./recipients";

/** The newest sent messages, whose recipients are offered without a request. */
const RECENT_MESSAGES = 300;
/** Older messages that one search reads. */
const FOUND_MESSAGES = 10;
/** A message counts half after this time. */
const HALF_LIFE_MS = 60 * 24 * 3_600_000;

const known = new Map<string, Candidate>();
const counted = new Set<string>();
/** Texts for which the server has no more. */
const exhausted: string[] = [];
/** Resolves to whether there are older messages. */
let recent: Promise<boolean> | undefined;

export function correspondents(): Candidate[] {
  return [...known.values()];
}

/** Counts a message that was sent at this time. Each recipient of a circular counts little. */
export function rememberRecipients(recipients: Recipient[], sentMs = Date.now()): void {
  const weight = 0.5 ** ((Date.now() - sentMs) / HALF_LIFE_MS) / Math.sqrt(recipients.length);
  for (const { name, email } of recipients.filter((one) => isValidAddress(one.email))) {
    const old = known.get(keyOf({ email }));
    known.set(keyOf({ email }), candidateOf({ name: old?.name || name, email }, { weight: (old?.weight ?? 0) + weight }));
  }
}

/** Reads sent messages, and returns whether there may be more. */
async function read(conditions: EmailFilter[], limit: number, signal?: AbortSignal): Promise<boolean> {
  const { accountId } = start;
  await mailboxesReady;
  const sent = mailboxByRole(accountId, "sent");
  if (!sent) return false;
  const batch = new Batch();
  const filter: EmailFilter = conditions.length > 0 ? { operator: "AND", conditions: [{ inMailbox: sent.id }, ...conditions] } : { inMailbox: sent.id };
  const query = batch.add("Email/query", { accountId, filter, sort: [{ property: "receivedAt", isAscending: false }], limit });
  const emails = batch.add("Email/get", { accountId, ids: query.ref("/ids"), properties: ["to", "cc", "bcc", "receivedAt"] });
  await batch.send({ signal });
  for (const { id, to, cc, bcc, receivedAt } of emails.result.list.filter((email) => !counted.has(email.id))) {
    counted.add(id);
    rememberRecipients([to, cc, bcc].flatMap((list) => list ?? []), Math.min(Date.parse(receivedAt), Date.now()));
  }
  return emails.result.list.length === limit;
}

export function loadRecent(): Promise<boolean> {
  recent ??= read([], RECENT_MESSAGES).catch(() => {
    recent = undefined;
    return false;
  });
  return recent;
}

/** Adds the recipients of older messages that have this text. */
export async function searchOlder(text: string, signal: AbortSignal): Promise<void> {
  if (!(await loadRecent()) || exhausted.some((prefix) => text.startsWith(prefix))) return;
  const hasMore = await read([{ operator: "OR", conditions: [{ to: text }, { cc: text }] }], FOUND_MESSAGES, signal);
  if (!hasMore) exhausted.push(text);
}
