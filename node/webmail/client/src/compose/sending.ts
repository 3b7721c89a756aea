// What happens after Send: the checks, the submission, and its undo.

import { isValidAddress, rememberRecipients } from "../contacts";
import { call, choicePreference, formatDateTime, t } from "../core";
import { confirm, toast, toastError } from "../ui";
import { type Answered, type Content, recipientsOf, usedParts } from "./content";
import { Draft } from "./draft";
import { ownText } from "./markup";
import { mentionsAttachment, ownWords } from "./mentions";
import { listed, problemText } from "./problems";
import { type Hold, Refusal, type Submitted, cancelSubmission, fileInSent, findSubmission, isTemporary, submit, withRetries } from "./submission";
import { newHistory } from "./versions";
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

/** Asks about what the user may have forgotten. */
async function isConfirmed(content: Content): Promise<boolean> {
  const action = t("Send anyway");
  if (!content.subject.trim() && !(await confirm({ title: t("Send without a subject?"), action }))) return false;
  const words = content.isPlain ? ownWords(content.body) : ownText(content.body);
  const isMentioned = mentionsAttachment(words) || (!content.answered && mentionsAttachment(content.subject));
  if (!isMentioned || usedParts(content).some((part) => part.cid === null)) return true;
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
    const draft = new Draft(content, newHistory({ id: sent.emailId, messageId: null }));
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

/** Sends a draft now, or at this time. If that fails, the draft stays and shows the reason. */
export async function send(draft: Draft, at?: Date): Promise<void> {
  if (draft.isSending.peek()) return;
  draft.sendProblem.value = recipientProblem(draft.snapshot());
  if (draft.sendProblem.peek() !== null || !(await isConfirmed(draft.snapshot())) || draft.isSending.peek()) return;
  const seconds = undoSeconds().peek();
  const hold = at ? { until: at } : seconds > 0 ? { seconds: seconds + UNDO_MARGIN_SECONDS } : null;
  draft.touch();
  draft.stop();
  draft.isSending.value = true;
  const attempts = draft.history.submitted.length;
  try {
    const sent = await draft.enqueue(() => deliver(draft, hold));
    if (sent.emailId === draft.history.emailId) return finish(draft, sent, at);
    draft.history.submitted = [];
    draft.sendProblem.value = t("An earlier version of this message has already been sent. Press Send to send this one too.");
  } catch (error) {
    const isUnknown = isTemporary(error) && draft.history.submitted.length > attempts;
    draft.sendProblem.value = isUnknown
      ? t("The server has not confirmed the message. Press Send again: it will not go out twice.")
      : t("The message was not sent. {reason}", { reason: problemText(error) });
  }
  draft.isSending.value = false;
  draft.resume();
  show(draft, draft.view.peek() === "large" ? "large" : "docked");
}
