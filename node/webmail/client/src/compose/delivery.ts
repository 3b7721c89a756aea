// Takes a draft from Send to the server's confirmation, or back to its writer with the reason.

import { call, connection, t } from "../core";
import { backOff } from "../core/wait";
import { noteAttempt, stateAtAttempt } from "./attempts";
import { recipientsOf } from "./content";
import type { Draft } from "./draft";
import { problemText } from "./problems";
import { type Hold, LostData, Refusal, type Submitted, fileInSent, isTemporary, sentPatch, submit, withRetries } from "./submission";
import { isSentElsewhere } from "./versions";

export type Outcome =
  /** `filingError` says why its Email is still in Drafts. */
  | { is: "sent"; sent: Submitted; filingError?: unknown }
  /** The draft is being written again. `problem` is for its window, and `reason` is the failure alone. */
  | { is: "returned"; problem: string; reason?: string | undefined }
  /** The user has taken it back before any request could send it. */
  | { is: "recalled" };

/** A new connection ends this wait at once. */
const OFFLINE_WAIT_MS = 60_000;

class Recalled extends Error {}

function notSent(reason: string): string {
  return t("The message was not sent. {reason}", { reason });
}

function alreadySent(): string {
  return t("An earlier version of this message has already been sent. Press Send to send this one too.");
}

/** Returns a sentence if the draft seems to have been sent from another window, unless the user knows that. */
async function warningOf({ warnings, history, content }: Draft): Promise<string | undefined> {
  if (warnings.has("sentElsewhere")) return undefined;
  if (await isSentElsewhere(history)) return alreadySent();
  const { sharedDraft } = content.peek();
  if (!sharedDraft) return undefined;
  const args = { accountId: sharedDraft.accountId, ids: [sharedDraft.emailId], properties: ["keywords"] } as const;
  // The call fails if the mailbox is no longer shared.
  const found = await call("Email/get", args).catch(() => undefined);
  if (found?.list[0]?.keywords.$draft) return undefined;
  return t("Someone has sent, changed or deleted this shared draft since you opened it. Press Send to send yours all the same.");
}

/** Saves and sends a draft. The result is that of another version if that has been sent. */
async function deliver(draft: Draft, hold: Hold, isWanted: () => boolean): Promise<Outcome & { is: "sent" }> {
  const { history } = draft;
  const goOn = () => {
    if (!isWanted()) throw new Recalled();
  };
  await withRetries(() => {
    goOn();
    return draft.saveFinal();
  });
  goOn();
  const emailId = history.emailId ?? "";
  const content = draft.snapshot();
  history.submitted = [...history.submitted, emailId];
  const message = { identityId: content.identityId, emailId, from: content.from.email, to: recipientsOf(content).map(({ email }) => email) };
  const earlier = {
    emailIds: history.submitted,
    family: draft.warnings.has("sentElsewhere") ? undefined : history.family,
    state: () => stateAtAttempt(history.family),
  };
  const onRequest = () => {
    goOn();
    draft.step("submit");
    draft.keep();
    noteAttempt(history.family, earlier.state() ?? history.seen?.state);
  };
  const patch = await sentPatch();
  const attempt = (held: Hold) => submit(message, { hold: held, patch, earlier, onRequest });
  const sent = await attempt(hold).catch((error: unknown) => {
    // The limits of scheduled mail must not stop a message that is only held for an undo.
    if (error instanceof Refusal && error.reason.type === "overQuota" && hold && "seconds" in hold) return attempt(null);
    throw error;
  });
  return { is: "sent", sent, filingError: sent.isPatched ? undefined : await fileInSent(sent.emailId).catch((error: unknown) => error) };
}

/** Notes what a failure means for the next attempt, and returns its sentence. */
function afterFailure(draft: Draft, error: unknown, isScheduled: boolean): string {
  const isRefused = error instanceof Refusal && !isTemporary(error);
  if (isRefused || error instanceof LostData) draft.unconfirmed = undefined;
  if (error instanceof LostData) {
    draft.warnings.add("lostData");
    return t("The server has lost recent changes, and this message may have been sent before that. Press Send only if it may arrive twice.");
  }
  if (isRefused || draft.state.peek().phase === "preparing") return notSent(problemText(error));
  if (!isScheduled) draft.unconfirmed = draft.history.emailId ?? undefined;
  if (error instanceof Recalled) return t("Sending was stopped, but the server may have got the message. Look for it in Sent.");
  return isScheduled
    ? t("The server has not confirmed the message. Schedule it again: it will not go out twice.")
    : t("The server has not confirmed the message. Press Send again: it will not go out twice.");
}

/**
 * Sends a draft, as soon as it is complete and the server can be reached. `lastCheck` may then name a problem. Never
 * rejects. A draft that is sent keeps its phase, which says whether the user has pressed Undo meanwhile.
 */
export async function dispatch(draft: Draft, hold: Hold, lastCheck?: () => string | undefined): Promise<Outcome> {
  const isScheduled = hold !== null && "until" in hold;
  const isCurrent = draft.beginSending();
  const isWanted = () => isCurrent() && draft.state.peek().phase !== "recalling";
  const returned = (problem: string, reason?: string): Outcome => {
    if (!isCurrent()) return { is: "recalled" };
    draft.sendProblem.value = problem;
    draft.step("fail");
    return { is: "returned", problem, reason };
  };
  if (isScheduled) draft.unconfirmed = undefined;
  if (draft.warnings.delete("lostData")) noteAttempt(draft.history.family, undefined);
  await draft.loading;
  const problem = draft.state.peek().source === "complete" ? lastCheck?.() : t("A part of it could not be loaded.");
  if (problem !== undefined) return returned(notSent(problem));
  while (connection.peek() !== "online" && isCurrent()) await backOff(OFFLINE_WAIT_MS);
  return draft.enqueue(async () => {
    try {
      const outcome = (await warningOf(draft)) ?? (await deliver(draft, hold, isWanted));
      if (!isCurrent()) return { is: "recalled" };
      if (typeof outcome !== "string" && outcome.sent.emailId === draft.history.emailId) return outcome;
      if (typeof outcome !== "string") draft.history.submitted = [];
      draft.warnings.add("sentElsewhere");
      return returned(typeof outcome === "string" ? outcome : alreadySent());
    } catch (error) {
      return isCurrent() ? returned(afterFailure(draft, error, isScheduled), problemText(error)) : { is: "recalled" };
    }
  });
}
