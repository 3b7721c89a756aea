// Stops a scheduled message when the user deletes it. The server must not do that (RFC 8621 §7.5), and cannot tell a
// deletion from a mail program that moves the copy to its own disk.

import { call, formatDateTime, navigate, plural, start, t } from "../core";
import { roleOf } from "../mail/mailboxes";
import { toast, toastError } from "../ui";
import { type Scheduled, currentScheduled, scheduledHasChanged } from "./scheduled";
import { cancelSubmission, fileInDrafts, submit } from "./submission";

/** Messages by their ids, or all in some folders. */
export type Deleted = { emailIds: readonly string[] } | { mailboxIds: readonly string[] };

/** Returns the folders of each Email that exists. */
async function foldersOf(submissions: Scheduled[]): Promise<Map<string, string[]>> {
  if (submissions.length === 0) return new Map();
  const ids = [...new Set(submissions.map(({ emailId }) => emailId))];
  const { list } = await call("Email/get", { accountId: start.accountId, ids, properties: ["mailboxIds"] });
  return new Map(list.map(({ id, mailboxIds }) => [id, Object.keys(mailboxIds)]));
}

async function scheduledAmong(deleted: Deleted): Promise<Scheduled[]> {
  const all = await currentScheduled();
  if ("emailIds" in deleted) return all.filter(({ emailId }) => deleted.emailIds.includes(emailId));
  const folders = await foldersOf(all);
  return all.filter(({ emailId }) => folders.get(emailId)?.some((id) => deleted.mailboxIds.includes(id)));
}

/** Stops those that are now gone or only in Trash, and returns them. They become drafts, so that none looks sent. */
async function stop(candidates: Promise<Scheduled[]>): Promise<Scheduled[]> {
  const stopped: Scheduled[] = [];
  const warn = (event: Event) => event.preventDefault();
  try {
    const submissions = await candidates;
    if (submissions.length > 0) addEventListener("beforeunload", warn);
    const folders = await foldersOf(submissions);
    for (const one of submissions) {
      if (folders.get(one.emailId)?.some((id) => roleOf(start.accountId, id) !== "trash")) continue;
      if (await cancelSubmission(one, { "keywords/$draft": true })) stopped.push(one);
      else toast(t("Too late: the message has been sent."), { tone: "bad" });
    }
  } catch {
    const action = { label: t("Scheduled"), run: () => navigate("#/scheduled") };
    toast(t("Scheduled mail that you have deleted may still be sent."), { tone: "bad", action, durationMs: Infinity });
  }
  removeEventListener("beforeunload", warn);
  if (stopped.length === 0) return stopped;
  scheduledHasChanged();
  toast(plural(stopped.length, "The scheduled message will not be sent.", "{count} scheduled messages will not be sent."));
  return stopped;
}

/** Schedules a message again. One that is overdue goes to Drafts, because its writer may no longer want it sent. */
async function resume({ emailId, identityId, envelope, sendAt }: Scheduled): Promise<void> {
  const until = new Date(sendAt);
  if (!envelope || until.getTime() <= Date.now()) {
    await fileInDrafts(emailId);
    toast(t("Its time has passed, so the message was not sent. It is in Drafts."), { tone: "bad" });
    return;
  }
  const message = { emailId, identityId, from: envelope.mailFrom.email, to: envelope.rcptTo.map(({ email }) => email) };
  await submit(message, { hold: { until }, patch: { "keywords/$draft": null }, earlier: { emailIds: [emailId] } });
  toast(t("The message will be sent on {time}", { time: formatDateTime(until) }));
}

/**
 * Runs a deletion, and stops the scheduled messages that it has deleted. Returns its result, and the function to call
 * after it has been undone. That schedules them again, and never rejects.
 */
export async function stoppingScheduled<T>(accountId: string, deleted: Deleted, deletion: () => Promise<T>): Promise<[T, () => Promise<void>]> {
  const candidates = accountId === start.accountId ? scheduledAmong(deleted) : Promise.resolve([]);
  const known = candidates.catch(() => undefined);
  // Afterwards the folders may be gone.
  if ("mailboxIds" in deleted) await known;
  let stopped = Promise.resolve<Scheduled[]>([]);
  // A deletion that fails may have deleted some.
  const result = await deletion().finally(() => void (stopped = stop(candidates)));
  const resumeAll = async () => {
    const all = await stopped;
    for (const one of all) await resume(one).catch((error: unknown) => toastError(error, t("The message is no longer scheduled. Send it again.")));
    if (all.length > 0) scheduledHasChanged();
  };
  return [result, resumeAll];
}
