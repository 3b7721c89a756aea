// What happens after Send: the checks, the submission, and its undo.

import { isValidAddress, rememberRecipients } from "../contacts";
import { call, choicePreference, formatDateTime, t } from "../core";
import { htmlToText } from "../safe";
import { confirm, toast, toastError } from "../ui";
import { type Answered, type Content, recipientsOf, usedParts } from "./content";
import { Draft } from "./draft";
import { ownPart } from "./markup";
import { mentionsAttachment, ownWords } from "./mentions";
import { listed, problemText } from "./problems";
import { type Hold, Refusal, type Submitted, cancelSubmission, fileInSent, findSubmission, isTemporary, submit, withRetries } from "./submission";
import { isSentElsewhere, newHistory } from "./versions";
import { forget, show } from "./windows";

/** The server holds a message this much longer than Undo is offered, so that a click at the last moment works. */
const UNDO_MARGIN_SECONDS = 3;

export const UNDO_CHOICES = [0, 5, 10, 20, 30] as const;

export function undoSeconds() {
  return choicePreference("undoSeconds", UNDO_CHOICES, 10);
}

function recipientProblem(content: Content): string | null {
  const emails = recipientsOf(content).map((address) => address.email);
  const invalid = emails.filter((email) => !isValidAddress(email));
  if (invalid.length > 0) return t("This is not a mail address: {addresses}", { addresses: listed(invalid) });
  return emails.length === 0 ? t("Add at least one recipient.") : null;
}

/** An image that the user has put into the text counts as an attachment. */
function lacksAttachment(content: Content): boolean {
  const own = content.isPlain ? undefined : ownPart(content.body);
  if (own?.querySelector("img") || usedParts(content).some((part) => part.cid === null)) return false;
  return mentionsAttachment(own ? htmlToText(own) : ownWords(content.body)) || (!content.answered && mentionsAttachment(content.subject));
}

/** Asks about what the user may have forgotten. */
async function isConfirmed(draft: Draft): Promise<boolean> {
  const content = draft.snapshot();
  const action = t("Send anyway");
  if (!content.subject.trim() && !(await confirm({ title: t("Send without a subject?"), action }))) return false;
  if (draft.needsNoAttachment || !lacksAttachment(content)) return true;
  const text = t("Your message mentions an attachment, but no file is attached.");
  return confirm({ title: t("Send without an attachment?"), text, action });
}

/** Saves and sends a draft. The result is that of an earlier version if that has been sent. */
export async function deliver(draft: Draft, hold: Hold): Promise<Submitted> {
  const { history } = draft;
  await withRetries(() => draft.saveFinal());
  const emailId = history.emailId ?? "";
  history.submitted = [...history.submitted, emailId];
  draft.keep();
  const attempt = (held: Hold) => submit(draft.snapshot(), { emailId, submitted: history.submitted, hold: held });
  const sent = await attempt(hold).catch((error: unknown) => {
    // The limits of scheduled mail must not stop a message that is only held for an undo.
    if (error instanceof Refusal && error.reason.type === "overQuota" && hold && "seconds" in hold) return attempt(null);
    throw error;
  });
  if (!sent.isFiled) await fileInSent(sent.emailId).catch((error: unknown) => toastError(error, t("The sent message is still in Drafts.")));
  return sent;
}

/** Sets or removes the keyword of the answered message. Returns whether that has changed it. */
async function mark({ accountId, emailId, keyword }: Answered, isSet: boolean): Promise<boolean> {
  try {
    const { list } = await call("Email/get", { accountId, ids: [emailId], properties: ["keywords"] });
    if (list.every((email) => Boolean(email.keywords[keyword]) === isSet)) return false;
    const update = { [emailId]: { [`keywords/${keyword}`]: isSet || null } };
    await call("Email/set", { accountId, update }, { idempotent: true });
    return true;
  } catch {
    // The user may no longer have the right to the message. The reply is sent all the same.
    return false;
  }
}

async function undo(content: Content, sent: Submitted, marked: Promise<boolean>, isScheduled: boolean): Promise<void> {
  try {
    // It may have been cancelled in the list of scheduled mail since.
    if (isScheduled && !(await findSubmission([sent.emailId])).found) return;
    if (!(await cancelSubmission(sent))) return void toast(t("Too late: the message has been sent."), { tone: "bad" });
    const draft = new Draft({ ...content, sharedDraft: null }, newHistory({ id: sent.emailId, messageId: null }));
    draft.needsNoAttachment = lacksAttachment(content);
    show(draft);
    // The version that was to be sent does not name the message that it answers.
    if (content.answered) draft.touch();
    if (content.answered && (await marked)) await mark(content.answered, false);
  } catch (error) {
    toastError(error, t("The message may have been sent."));
  }
}

function finish(draft: Draft, sent: Submitted, at: Date | undefined): void {
  const content = draft.snapshot();
  const { answered, sharedDraft } = content;
  void draft.dropCopy();
  forget(draft);
  rememberRecipients(recipientsOf(content));
  const marked = answered ? mark(answered, true) : Promise.resolve(false);
  if (sharedDraft) {
    const args = { accountId: sharedDraft.accountId, destroy: [sharedDraft.emailId] };
    call("Email/set", args, { idempotent: true }).catch((error: unknown) => toastError(error));
  }
  const run = () => void undo(content, sent, marked, at !== undefined);
  if (at) toast(t("The message will be sent on {time}", { time: formatDateTime(at) }), { undo: run });
  else if (sent.isPending) toast(t("Message sent"), { undo: run, durationMs: undoSeconds().peek() * 1000, expires: true });
  else toast(t("Message sent"));
}

function alreadySent(): string {
  return t("An earlier version of this message has already been sent. Press Send to send this one too.");
}

function unconfirmedText(at: Date | undefined): string {
  return at
    ? t("The server has not confirmed the message. Schedule it again: it will not go out twice.")
    : t("The server has not confirmed the message. Press Send again: it will not go out twice.");
}

/** Returns a sentence if the draft seems to have been sent from another window, unless the user knows that. */
async function warningOf({ isWarned, history, content }: Draft): Promise<string | undefined> {
  if (isWarned) return undefined;
  if (await isSentElsewhere(history)) return alreadySent();
  const { sharedDraft } = content.peek();
  if (!sharedDraft) return undefined;
  const args = { accountId: sharedDraft.accountId, ids: [sharedDraft.emailId], properties: ["keywords"] } as const;
  // The call fails if the mailbox is no longer shared.
  const found = await call("Email/get", args).catch(() => undefined);
  if (found?.list[0]?.keywords.$draft) return undefined;
  return t("Someone has sent, changed or deleted this shared draft since you opened it. Press Send to send yours all the same.");
}

/** Sends a draft now, or at this time. If that fails, the draft stays and shows the reason. */
export async function send(draft: Draft, at?: Date): Promise<void> {
  if (draft.isSending.peek()) return;
  draft.sendProblem.value = recipientProblem(draft.snapshot());
  if (draft.sendProblem.peek() !== null || !(await isConfirmed(draft)) || draft.isSending.peek()) return;
  const seconds = undoSeconds().peek();
  const hold = at ? { until: at } : seconds > 0 ? { seconds: seconds + UNDO_MARGIN_SECONDS } : null;
  draft.touch();
  draft.stop();
  draft.isSending.value = true;
  if (at) draft.unconfirmed = undefined;
  const attempts = draft.history.submitted.length;
  try {
    const sent = await draft.enqueue(async () => (await warningOf(draft)) ?? deliver(draft, hold));
    if (typeof sent !== "string" && sent.emailId === draft.history.emailId) return finish(draft, sent, at);
    if (typeof sent !== "string") draft.history.submitted = [];
    draft.isWarned = true;
    draft.sendProblem.value = typeof sent === "string" ? sent : alreadySent();
  } catch (error) {
    const isRefused = error instanceof Refusal && !isTemporary(error);
    const isUnknown = !isRefused && draft.history.submitted.length > attempts;
    if (isRefused) draft.unconfirmed = undefined;
    if (isUnknown && !at) draft.unconfirmed = JSON.stringify(draft.snapshot());
    draft.sendProblem.value = isUnknown ? unconfirmedText(at) : t("The message was not sent. {reason}", { reason: problemText(error) });
  }
  draft.isSending.value = false;
  draft.resume();
  show(draft, draft.view.peek() === "large" ? "large" : "docked");
}
