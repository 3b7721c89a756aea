// Sends a saved draft exactly once. Each attempt first reads whether an earlier one has succeeded, and names the state
// that it has read. The server checks that state when it queues the message, so an attempt that is still on its way
// and its repetition cannot both succeed.

import { Batch, MethodError, type Patch, RequestError, type SetError, call, checkSet, start } from "../core";
import { ensureMailbox } from "../mail/mailboxes";
import { type Content, recipientsOf } from "./content";

/** How long the server holds the message (RFC 4865). */
export type Hold = { seconds: number } | { until: Date } | null;

export interface Submitted {
  id: string;
  emailId: string;
  isPending: boolean;
}

/** The server has refused the message. */
export class Refusal extends Error {
  constructor(readonly reason: SetError) {
    super(reason.description ?? reason.type);
  }
}

/** Attempts after which a temporary failure is reported. */
const ATTEMPTS = 6;
const BACKOFF_MS = 400;

/** Returns whether the same request may succeed later. */
export function isTemporary(error: unknown): boolean {
  if (error instanceof RequestError) return error.isUncertain || error.isTemporary;
  const type = error instanceof Refusal ? error.reason.type : error instanceof MethodError && error.type;
  return type === "serverUnavailable" || type === "serverFail" || type === "serverPartialFail";
}

/** Runs a task, and again after temporary failures. The task must be safe to repeat. */
export async function withRetries<T>(task: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await task();
    } catch (error) {
      const isOvertaken = error instanceof MethodError && error.type === "stateMismatch";
      if (attempt === ATTEMPTS || !(isOvertaken || isTemporary(error))) throw error;
      await new Promise((resolve) => setTimeout(resolve, isOvertaken ? 0 : BACKOFF_MS * 2 ** (attempt - 1)));
    }
  }
}

/** Returns the submission of one of these Emails that is not cancelled, and the state in which that was read. */
export async function findSubmission(emailIds: string[]): Promise<{ state: string; found: Submitted | undefined }> {
  const { accountId } = start;
  const batch = new Batch();
  const query = batch.add("EmailSubmission/query", { accountId, filter: { emailIds } });
  const got = batch.add("EmailSubmission/get", { accountId, ids: query.ref("/ids"), properties: ["emailId", "undoStatus"] });
  await batch.send();
  const found = got.result.list.find((one) => one.undoStatus !== "canceled");
  return {
    // That of the query, because a submission may have been added between the two calls.
    state: query.result.queryState,
    found: found && { id: found.id, emailId: found.emailId, isPending: found.undoStatus === "pending" },
  };
}

async function sentPatch() {
  return { mailboxIds: { [await ensureMailbox(start.accountId, "sent")]: true }, "keywords/$draft": null };
}

/** Does nothing if the Email is deleted. */
async function move(emailId: string, patch: Patch): Promise<void> {
  const result = await call("Email/set", { accountId: start.accountId, update: { [emailId]: patch } });
  if (result.notUpdated?.[emailId]?.type !== "notFound") checkSet(result);
}

/** Moves the Email of a submission to Sent. The server does that in a step of its own, which a failure can leave out. */
export function fileInSent(emailId: string): Promise<void> {
  return withRetries(async () => move(emailId, await sentPatch()));
}

function parameters(hold: Hold): Record<string, string> | null {
  if (hold === null) return null;
  return "seconds" in hold ? { HOLDFOR: String(hold.seconds) } : { HOLDUNTIL: `${hold.until.toISOString().slice(0, 19)}Z` };
}

/**
 * Sends `emailId`, unless one of `submitted` has been sent; these include it. Returns that submission, whose Email may
 * thus be an earlier one, and whether the Email is known to be in Sent.
 */
export function submit(
  content: Content,
  options: { emailId: string; submitted: string[]; hold: Hold },
): Promise<Submitted & { isFiled: boolean }> {
  const { emailId, submitted, hold } = options;
  const envelope = {
    mailFrom: { email: content.from.email, parameters: parameters(hold) },
    rcptTo: recipientsOf(content).map(({ email }) => ({ email, parameters: null })),
  };
  return withRetries(async () => {
    const { state, found } = await findSubmission(submitted);
    if (found) return { ...found, isFiled: false };
    const batch = new Batch();
    const set = batch.add("EmailSubmission/set", {
      accountId: start.accountId,
      ifInState: state,
      create: { message: { identityId: content.identityId, emailId, envelope } },
      onSuccessUpdateEmail: { "#message": await sentPatch() },
    });
    await batch.send();
    const id = set.result.created?.message?.id;
    if (id === undefined) throw new Refusal(set.result.notCreated?.message ?? { type: "serverFail" });
    return { id, emailId, isPending: hold !== null, isFiled: emailId in (set.implicit("Email/set")?.updated ?? {}) };
  });
}

/** Stops a held message, and makes its Email a draft again. Returns false if the message has left. */
export async function cancelSubmission({ id, emailId }: Pick<Submitted, "id" | "emailId">): Promise<boolean> {
  const { accountId } = start;
  const draft = { mailboxIds: { [await ensureMailbox(accountId, "drafts")]: true }, "keywords/$draft": true };
  return withRetries(async () => {
    const batch = new Batch();
    const update = { [id]: { undoStatus: "canceled" } };
    const set = batch.add("EmailSubmission/set", { accountId, update, onSuccessUpdateEmail: { [id]: draft } });
    await batch.send();
    if (set.result.notUpdated?.[id]?.type === "cannotUnsend") return false;
    checkSet(set.result);
    if (!(emailId in (set.implicit("Email/set")?.updated ?? {}))) await move(emailId, draft);
    return true;
  });
}
