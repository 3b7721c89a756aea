// The drafts that this tab has open: opening, closing, discarding, and recovering those that a tab has left behind.

import { computed, signal } from "@preact/signals";
import { connection, plural, start, t } from "../core";
import { atMost } from "../core/wait";
import { type ToastHandle, confirm, toast, toastError } from "../ui";
import { complete } from "./completion";
import { Draft, type View } from "./draft";
import { copyKeys, handOverCopy, readCopy, removeCopy } from "./local";
import { claim } from "./ownership";
import type { State } from "./state";
import { fileInSent, findSubmission } from "./submission";
import { trashVersions } from "./versions";

export const drafts = signal<Draft[]>([]);

/** The draft that is not minimised. There is at most one. */
export const openDraft = computed(() => drafts.value.find((draft) => draft.isShown.value && draft.view.value !== "minimised"));

/** How long a logout waits for the server. */
const LOGOUT_WAIT_MS = 8_000;

const claims = new Map<string, ReturnType<typeof claim>>();
/** The toasts that point to a minimised draft with a problem. */
const reports = new WeakMap<Draft, ToastHandle>();

function register(draft: Draft): void {
  const { key } = draft.history;
  if (!claims.has(key)) claims.set(key, claim(key));
  if (!drafts.peek().includes(draft)) drafts.value = [...drafts.peek(), draft];
}

/** Shows a draft, and minimises the one that was open. */
export function show(draft: Draft, view: View = "docked", focus: "field" | "window" = "field"): void {
  reports.get(draft)?.close();
  const open = openDraft.peek();
  if (view !== "minimised" && open && open !== draft) open.view.value = "minimised";
  draft.onSaved = undefined;
  if (view !== "minimised") draft.showing.value = { focus };
  draft.view.value = view;
  draft.step("reopen");
  register(draft);
}

/** Shows a draft after an answer of the server. While the user types elsewhere, it stays minimised, and a toast says why. */
export function bringBack(draft: Draft, problem?: string): void {
  const isTyping = document.activeElement?.matches("input:not([type=checkbox]), textarea, [contenteditable], dialog *") === true;
  const isBusy = isTyping || openDraft.peek() !== undefined;
  // A key that was meant for the list must not end up in the text.
  show(draft, isBusy ? "minimised" : "docked", problem ? "window" : "field");
  const action = { label: t("Show draft"), run: () => draft.isShown.peek() && show(draft) };
  if (isBusy && problem) reports.set(draft, toast(problem, { tone: "bad", action, durationMs: Infinity }));
}

function release(key: string): void {
  void claims.get(key)?.then((end) => end?.());
  claims.delete(key);
}

/** Removes the window of a draft that the server has, or that is sent or discarded. */
export function forget(draft: Draft): void {
  reports.get(draft)?.close();
  draft.step("finish");
  draft.files.releaseUrls();
  drafts.value = drafts.peek().filter((other) => other !== draft);
  release(draft.history.key);
}

/** Hides a draft at once. It returns if the server refuses it. */
export function close(draft: Draft): void {
  const isChanged = draft.isChanged.peek();
  if (draft.state.peek().saved === "untouched") return forget(draft);
  draft.step("close");
  register(draft);
  let isExplained = false;
  const explain = () => {
    if (!isExplained) toast(t("The draft is kept on this device until the server can be reached."));
    isExplained = true;
  };
  draft.onSaved = () => {
    const failure = draft.saveFailure.peek();
    if (!draft.isChanged.peek()) {
      forget(draft);
      if (isChanged) toast(draft.history.folder ? t("Template saved") : t("Draft saved"));
    } else if (draft.state.peek().source === "failed") bringBack(draft, draft.loadProblem.peek());
    else if (failure?.isTemporary) explain();
    else if (failure) bringBack(draft, t("The draft is not saved on the server. {reason}", { reason: failure.text }));
    else if (draft.files.hasFailed) bringBack(draft, t("An attachment could not be uploaded. Try it again, or remove it."));
    // Another version follows an upload.
    else void draft.files.settled().then(() => draft.save());
  };
  if (isChanged && connection.peek() !== "online") explain();
  if (draft.state.peek().source === "failed") draft.onSaved();
  else void (isChanged ? draft.save() : draft.check());
}

export function discard(draft: Draft): void {
  const { origin } = draft.missing ?? {};
  if (origin?.is === "draft" && origin.message.accountId === start.accountId) draft.adopt({ id: origin.message.emailId, messageId: null });
  if (draft.state.peek().saved === "untouched") return forget(draft);
  draft.step("discard");
  draft.files.cancelAll();
  draft.unconfirmed = undefined;
  const shown = toast(draft.history.folder ? t("Template moved to Trash") : t("Draft discarded"), { undo: () => show(draft) });
  const trash = async () => {
    await trashVersions(draft.history);
    if (draft.state.peek().phase !== "discarding") return;
    forget(draft);
    await draft.dropCopy();
  };
  draft.enqueue(trash).catch((error: unknown) => {
    shown.close();
    bringBack(draft);
    toastError(error, t("The draft was not discarded."));
  });
}

/** Takes over a local copy. Returns its draft, unless another tab has it or it has been sent. */
async function recover(key: string): Promise<Draft | undefined> {
  const claimed = claim(key);
  claims.set(key, claimed);
  const isOwn = (await claimed) !== undefined;
  const copy = isOwn ? await readCopy(key) : undefined;
  const { found } = copy?.isSending ? await findSubmission({ emailIds: copy.history.submitted }) : {};
  if (copy && found?.emailId !== copy.history.emailId) return new Draft(copy.content, copy.history, copy.missing);
  if (found) await fileInSent(found.emailId);
  if (isOwn) await removeCopy(key);
  release(key);
  return undefined;
}

/** Opens and saves the drafts whose tab has closed before the server had them. */
export async function recoverDrafts(): Promise<void> {
  const keys = (await copyKeys()).filter((key) => !claims.has(key));
  const failed = (key: string) => void release(key);
  const found = await Promise.all(keys.map((key) => recover(key).catch(() => failed(key))));
  const recovered = found.filter((draft) => draft !== undefined);
  for (const draft of recovered) {
    show(draft, "minimised");
    draft.touch();
    complete(draft);
    void draft.save();
  }
  if (recovered.length > 0) toast(plural(recovered.length, "{count} unsent draft was recovered", "{count} unsent drafts were recovered"));
}

/**
 * Offers to take the open drafts to a new account with the user's address. That may be the restored account, or that
 * of another person, so only the page that shows the drafts may hand them over. Returns whether the page may be left.
 */
export async function handOverDrafts(accountId: string): Promise<boolean> {
  const isWritten = ({ saved, phase }: State) => (saved === "behind" || saved === "current") && phase !== "discarding";
  const written = drafts.peek().filter((draft) => isWritten(draft.state.peek()));
  if (written.length === 0) return true;
  const isWanted = await confirm({
    title: t("This account was restored or created again"),
    text: t("If it is still yours, take your open drafts along. You must attach their files again."),
    action: t("Take drafts along"),
  });
  if (!isWanted) return false;
  for (const draft of written) {
    if (!handOverCopy(draft.snapshot(), draft.history, accountId)) {
      show(draft);
      toast(t("The browser cannot store this draft. Copy its text, and discard it."), { tone: "bad" });
      return false;
    }
    forget(draft);
    await draft.dropCopy();
  }
  return true;
}

/** Saves the open drafts before a logout, which removes their local copies. Returns whether to log out. */
export async function saveDrafts(): Promise<boolean> {
  const settle = (draft: Draft) => draft.loading.then(() => (draft.isChanged.peek() ? draft.save() : draft.check()));
  await atMost(LOGOUT_WAIT_MS, Promise.all(drafts.peek().map(settle)));
  // A copy that is left may be that of another tab.
  if (!drafts.peek().some((draft) => draft.isChanged.peek()) && (await copyKeys()).length === 0) return true;
  const isSending = drafts.peek().some((draft) => draft.isSending.peek());
  return confirm({
    title: isSending ? t("A message is not sent yet") : t("A draft is not saved"),
    text: t("Its last changes are lost if you log out now."),
    action: t("Log out anyway"),
    danger: true,
  });
}
