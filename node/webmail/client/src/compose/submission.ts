// Sends a saved draft exactly once. Each attempt first reads whether an earlier one has succeeded, and names the state
// that it has read. The server checks that state when it queues the message, so an attempt that is still on its way
// and its repetition cannot both succeed. A server that has lost data may not know of an earlier attempt, so the user
// must decide then.

import { Batch, MethodError, type Patch, RequestError, type SetError, call, checkSet, start } from "../core";
import { ensureMailbox } from "../mail/mailboxes";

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

/** The server has no submission of the message, but has lost data since an attempt to send it. */
export class LostData extends Error {}

/** What shows that a message has been sent before. */
export interface Earlier {
  /** The Emails of it that may have been submitted. */
  emailIds: string[];
  /** Also finds the versions that another tab or device has just submitted. */
  family?: string | undefined;
  /** Returns a state of the Emails from before the first attempt, if there was one. */
  state?: () => string | undefined;
}

/** So many submissions of each status are searched for other versions. */
const SEARCHED_SUBMISSIONS = 10;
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

/** Returns an earlier submission that is not cancelled, and the state in which that was read. */
export async function findSubmission({ emailIds, family, state }: Earlier): Promise<{ state: string; found: Submitted | undefined }> {
  const { accountId } = start;
  const properties = ["emailId", "undoStatus"] as const;
  const batch = new Batch();
  const query = batch.add("EmailSubmission/query", { accountId, filter: { emailIds } });
  const own = batch.add("EmailSubmission/get", { accountId, ids: query.ref("/ids"), properties });
  // Those that leave next, and then those that have left last. In this order, none can pass between the two.
  const statuses = family === undefined ? [] : (["pending", "final"] as const);
  const others = statuses.map((undoStatus) => {
    const sort = [{ property: "sentAt", isAscending: undoStatus === "pending" }];
    const latest = batch.add("EmailSubmission/query", { accountId, filter: { undoStatus }, sort, limit: SEARCHED_SUBMISSIONS });
    const got = batch.add("EmailSubmission/get", { accountId, ids: latest.ref("/ids"), properties });
    return { got, emails: batch.add("Email/get", { accountId, ids: got.ref("/list/*/emailId"), properties: ["messageId"] }) };
  });
  const sinceState = state?.();
  // The server refuses all states from before a loss of data.
  const changes = sinceState === undefined ? undefined : batch.add("Email/changes", { accountId, maxChanges: 1, sinceState });
  await batch.send();
  const related = others.flatMap(({ got, emails }) => {
    const ids = emails.result.list.filter(({ messageId }) => messageId?.[0]?.startsWith(`${family ?? ""}.`)).map(({ id }) => id);
    return got.result.list.filter(({ emailId }) => ids.includes(emailId));
  });
  const found = [...own.result.list, ...related].find((one) => one.undoStatus !== "canceled");
  if (!found && changes?.error) throw changes.error.type === "cannotCalculateChanges" ? new LostData() : changes.error;
  return {
    // That of the first call, because a submission may have been added between the calls.
    state: query.result.queryState,
    found: found && { id: found.id, emailId: found.emailId, isPending: found.undoStatus === "pending" },
  };
}

export async function sentPatch(): Promise<Patch> {
  return { mailboxIds: { [await ensureMailbox(start.accountId, "sent")]: true }, "keywords/$draft": null };
}

async function draftPatch(): Promise<Patch> {
  return { mailboxIds: { [await ensureMailbox(start.accountId, "drafts")]: true }, "keywords/$draft": true };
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

export function fileInDrafts(emailId: string): Promise<void> {
  return withRetries(async () => move(emailId, await draftPatch()));
}

function parameters(hold: Hold): Record<string, string> | null {
  if (hold === null) return null;
  return "seconds" in hold ? { HOLDFOR: String(hold.seconds) } : { HOLDUNTIL: `${hold.until.toISOString().slice(0, 19)}Z` };
}

interface SubmitOptions {
  hold: Hold;
  /** The change of the Email once it is submitted. */
  patch: Patch;
  /** Includes the Email itself. */
  earlier: Earlier;
  /** Is called before each request that can send the message. It may throw to prevent that. */
  onRequest?: () => void;
}

/**
 * Sends an Email, unless it has been sent before. Returns that submission, which may thus have another Email, and
 * whether the Email is known to have the patch.
 */
export function submit(
  message: { identityId: string; emailId: string; from: string; to: string[] },
  { hold, patch, earlier, onRequest }: SubmitOptions,
): Promise<Submitted & { isPatched: boolean }> {
  const { identityId, emailId } = message;
  const envelope = {
    mailFrom: { email: message.from, parameters: parameters(hold) },
    rcptTo: message.to.map((email) => ({ email, parameters: null })),
  };
  return withRetries(async () => {
    const { state, found } = await findSubmission(earlier);
    if (found) return { ...found, isPatched: false };
    onRequest?.();
    const batch = new Batch();
    const set = batch.add("EmailSubmission/set", {
      accountId: start.accountId,
      ifInState: state,
      create: { message: { identityId, emailId, envelope } },
      onSuccessUpdateEmail: { "#message": patch },
    });
    await batch.send();
    const id = set.result.created?.message?.id;
    if (id === undefined) throw new Refusal(set.result.notCreated?.message ?? { type: "serverFail" });
    return { id, emailId, isPending: hold !== null, isPatched: emailId in (set.implicit("Email/set")?.updated ?? {}) };
  });
}

/** Stops a held message, and makes its Email a draft again, or gives it `patch`. Returns false if the message has left. */
export async function cancelSubmission({ id, emailId }: Pick<Submitted, "id" | "emailId">, patch?: Patch): Promise<boolean> {
  const { accountId } = start;
  const draft = patch ?? (await draftPatch());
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
