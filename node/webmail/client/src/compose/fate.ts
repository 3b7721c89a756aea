// Finds out what has become of a saved draft. A restore or a region's takeover can lose it, and the server then refuses
// its earlier states. If it accepts them, a missing draft was sent, changed or deleted elsewhere.

import { Batch, start } from "../core";
import { mailboxByRole } from "../mail/mailboxes";
import { type History, type Sighting, isDiscardedElsewhere, isEditable, isSentElsewhere } from "./versions";

export type Fate = { is: "kept"; seen: Sighting } | { is: "ended" } | { is: "lost" };

/** Looks for the draft's latest Email. Waits while the server cannot be reached. */
export async function findFate(history: History, emailId: string): Promise<Fate> {
  const { accountId } = start;
  const { seen } = history;
  const batch = new Batch();
  const got = batch.add("Email/get", { accountId, ids: [emailId], properties: ["messageId", "keywords", "mailboxIds"] });
  const changes = seen && batch.add("Email/changes", { accountId, sinceState: seen.state, maxChanges: 1 });
  await batch.send();
  const [email] = got.result.list;
  const messageId = email?.messageId?.[0] ?? null;
  // A restored server may have given the id to another Email.
  if (email && (!seen || seen.messageId === messageId)) {
    const isDraft = isEditable(history, email) && !email.mailboxIds[mailboxByRole(accountId, "trash")?.id ?? ""];
    return isDraft ? { is: "kept", seen: { state: got.result.state, messageId } } : { is: "ended" };
  }
  if (!changes?.error) return { is: "ended" };
  if (changes.error.type !== "cannotCalculateChanges") throw changes.error;
  // The user may have sent or discarded the version that the server has kept.
  return { is: (await isSentElsewhere(history)) || (await isDiscardedElsewhere(history)) ? "ended" : "lost" };
}
