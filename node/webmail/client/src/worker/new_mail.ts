// Finds the unread mail that has arrived in the inbox, or has returned there. A push message only says that something has changed.

import type { Email } from "../core/jmap/mail";
import type { Send } from "./server";
import type { Watch } from "./store";

/** More notifications at once would only bury each other. */
const MAX_NOTIFICATIONS = 5;
/** Unread messages that have returned from a snooze, among which those are found that have just done so. */
const MAX_RETURNED = 100;
const MAX_CHANGES = 1000;

export type NewMail = Pick<Email, "id" | "threadId" | "from" | "subject">;

/** Returns the inbox and the current state, from which mail counts as new. */
export async function beginWatch(send: Send, accountId: string): Promise<Pick<Watch, "inboxId" | "emailState">> {
  const [mailboxes, emails] = await send(["Mailbox/get", { accountId, properties: ["role"] }], ["Email/get", { accountId, ids: [] }]);
  const inbox = mailboxes?.list.find((mailbox) => mailbox.role === "inbox");
  if (!inbox || !emails) throw new Error("cannot read the inbox");
  return { inboxId: inbox.id, emailState: emails.state };
}

/** Returns the new mail, oldest first, the newest unread message, and the state for the next call. */
export async function newMail(send: Send, watch: Watch): Promise<{ emails: NewMail[]; newest: NewMail | undefined; emailState: string }> {
  const { accountId, inboxId, emailState } = watch;
  const filter = { inMailbox: inboxId, notKeyword: "$seen" };
  const sort = [{ property: "receivedAt", isAscending: false }];
  const found = (resultOf: string) => ({ accountId, "#ids": { resultOf, name: "Email/query", path: "/ids" }, properties: ["threadId", "from", "subject"] });
  const [changes, query, unread, , returned] = await send(
    ["Email/changes", { accountId, sinceState: emailState, maxChanges: MAX_CHANGES }],
    ["Email/query", { accountId, filter, sort, limit: MAX_NOTIFICATIONS }],
    ["Email/get", found("1")],
    ["Email/query", { accountId, filter: { ...filter, hasKeyword: "$new" }, sort, limit: MAX_RETURNED }],
    ["Email/get", found("3")],
  );
  if (!query || !unread) throw new Error("cannot read the inbox");
  const isComplete = changes && !changes.hasMoreChanges;
  // After too many changes, the newest unread message is most likely the one that has arrived.
  const ids = isComplete ? query.ids.filter((id) => changes.created.includes(id)) : query.ids.slice(0, 1);
  const withId = (id: string | undefined) => unread.list.find((email) => email.id === id);
  const woken = isComplete ? (returned?.list ?? []).filter(({ id }) => !ids.includes(id) && [changes.updated, changes.created].some((all) => all.includes(id))) : [];
  return {
    emails: [...woken, ...ids.reverse().flatMap((id) => withId(id) ?? [])].slice(-MAX_NOTIFICATIONS),
    newest: withId(query.ids[0]),
    emailState: isComplete ? changes.newState : unread.state,
  };
}
