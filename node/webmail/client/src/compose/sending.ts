// What happens after Send: the checks, the submission, and its undo.

import { isValidAddress, rememberRecipients } from "../contacts";
import { call, choicePreference, connection, formatDateTime, t } from "../core";
import { htmlToText } from "../safe";
import { confirm, toast, toastError } from "../ui";
import { giveUp } from "./completion";
import { type Answered, type Content, recipientsOf, usedParts } from "./content";
import { dispatch } from "./delivery";
import { Draft, type Warning } from "./draft";
import { ownPart } from "./markup";
import { mentionsAttachment, ownWords } from "./mentions";
import { listed } from "./problems";
import { scheduledHasChanged } from "./scheduled";
import { type Submitted, cancelSubmission, findSubmission } from "./submission";
import { newHistory } from "./versions";
import { bringBack, forget, show } from "./windows";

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

/** Returns the questions on what the user may have forgotten, as far as the draft is loaded. */
function questions(draft: Draft): { warning: Warning; title: string; text: string }[] {
  const content = draft.snapshot();
  const { missing } = draft;
  if (missing?.isAddressed === false) return [];
  const subject = { warning: "noSubject", title: t("Send without a subject?"), text: t("Your message has no subject.") } as const;
  const text = t("Your message mentions an attachment, but no file is attached.");
  const attachment = { warning: "noAttachment", title: t("Send without an attachment?"), text } as const;
  const all = [...(content.subject.trim() ? [] : [subject]), ...(missing?.origin.is !== "forward" && lacksAttachment(content) ? [attachment] : [])];
  return all.filter(({ warning }) => !draft.warnings.has(warning));
}

/** Makes the checks that need no answer from the server, and asks the user. Returns whether to send. */
async function isConfirmed(draft: Draft): Promise<boolean> {
  const action = t("Send anyway");
  const lacksRecipients = draft.missing?.isAddressed === false && draft.missing.origin.is !== "forward" && draft.state.peek().source === "loading";
  draft.sendProblem.value = lacksRecipients ? null : recipientProblem(draft.snapshot());
  if (draft.sendProblem.peek() !== null) return false;
  if (draft.state.peek().source === "failed") {
    const text = t("The text and the files of the original message could not be loaded.");
    if (!(await confirm({ title: t("Send without the original?"), text, action }))) return false;
    giveUp(draft);
  }
  for (const { warning, title, text } of questions(draft)) {
    if (!(await confirm({ title, text, action }))) return false;
    draft.warnings.add(warning);
  }
  return true;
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

/** Stops a message that the server has, and opens it again. */
async function undo(former: Draft, sent: Submitted, marked: Promise<boolean>, isScheduled: boolean): Promise<void> {
  const content = former.snapshot();
  const progress = toast(t("Stopping the message…"), { busy: true });
  try {
    // It may have been cancelled in the list of scheduled mail since.
    if (isScheduled && !(await findSubmission({ emailIds: [sent.emailId] })).found) return;
    if (!(await cancelSubmission(sent))) return void toast(t("Too late: the message has been sent."), { tone: "bad" });
    const draft = new Draft({ ...content, sharedDraft: null }, newHistory({ id: sent.emailId, messageId: null }));
    for (const warning of ["noSubject", "noAttachment"] as const) if (former.warnings.has(warning)) draft.warnings.add(warning);
    bringBack(draft);
    progress.close();
    // The version that was to be sent does not name the message that it answers.
    if (content.answered) draft.touch();
    if (content.answered && (await marked)) await mark(content.answered, false);
  } catch (error) {
    toastError(error, t("The message may have been sent."));
  } finally {
    progress.close();
  }
}

function finish(draft: Draft, sent: Submitted, at: Date | undefined): void {
  const content = draft.snapshot();
  const { answered, sharedDraft } = content;
  const isRecalled = draft.state.peek().phase === "recalling";
  forget(draft);
  void draft.dropCopy();
  if (at) scheduledHasChanged();
  rememberRecipients(recipientsOf(content));
  const marked = answered ? mark(answered, true) : Promise.resolve(false);
  if (sharedDraft) {
    const args = { accountId: sharedDraft.accountId, destroy: [sharedDraft.emailId] };
    call("Email/set", args, { idempotent: true }).catch((error: unknown) => toastError(error));
  }
  const run = () => void undo(draft, sent, marked, at !== undefined);
  if (isRecalled) run();
  else if (at) toast(t("The message will be sent on {time}", { time: formatDateTime(at) }), { undo: run });
  else if (sent.isPending) toast(t("Message sent"), { undo: run, durationMs: undoSeconds().peek() * 1000, expires: true });
  else toast(t("Message sent"));
}

/** Shows that a draft is being sent, and offers to take it back. Returns the function that ends this. */
function showProgress(draft: Draft): () => void {
  const recall = () => {
    stopFollowing();
    draft.step("recall");
    if (draft.isShown.peek()) show(draft);
    else progress.update(t("Stopping the message…"), { busy: true });
  };
  const text = () => (connection.peek() === "online" ? t("Sending…") : t("The message will be sent when the connection is back. Keep this page open."));
  const progress = toast(text(), { busy: true, undo: recall });
  const stopFollowing = connection.subscribe(() => progress.update(text()));
  return () => {
    stopFollowing();
    progress.close();
  };
}

/** Sends a draft now, or at this time. Its window goes at once, and returns with the reason if the sending fails. */
export async function send(draft: Draft, at?: Date): Promise<void> {
  if (!draft.isShown.peek() || !(await isConfirmed(draft)) || !draft.isShown.peek()) return;
  const seconds = undoSeconds().peek();
  const hold = at ? { until: at } : seconds > 0 ? { seconds: seconds + UNDO_MARGIN_SECONDS } : null;
  const endProgress = showProgress(draft);
  // If it returns, `bringBack` decides whether it may take the focus.
  draft.view.value = "minimised";
  const outcome = await dispatch(draft, hold, () => recipientProblem(draft.snapshot()) ?? questions(draft)[0]?.text);
  endProgress();
  if (outcome.is === "returned") bringBack(draft, outcome.problem);
  if (outcome.is !== "sent") return;
  if (outcome.filingError) toastError(outcome.filingError, t("The sent message is still in Drafts."));
  finish(draft, outcome.sent, at);
}
