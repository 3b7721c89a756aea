// The drafts that this tab has open: opening, closing, discarding, and recovering those that a tab has left behind.

import { signal } from "@preact/signals";
import { isNarrow, plural, t } from "../core";
import { atMost } from "../core/wait";
import { confirm, toast, toastError } from "../ui";
import { Draft, type View } from "./draft";
import { copyKeys, handOverCopy, readCopy, removeCopy } from "./local";
import { claim } from "./ownership";
import { fileInSent, findSubmission } from "./submission";
import { trashVersions } from "./versions";

export const drafts = signal<Draft[]>([]);

/** How long a logout waits for the server. */
const LOGOUT_WAIT_MS = 8_000;

const claims = new Map<string, ReturnType<typeof claim>>();

/** Shows a draft. Other windows are minimised if they would not fit beside it. */
export function show(draft: Draft, view: View = "docked"): void {
  const { key } = draft.history;
  if (!claims.has(key)) claims.set(key, claim(key));
  const others = drafts.peek().filter((other) => other !== draft && ["docked", "large"].includes(other.view.peek()));
  const beside = isNarrow.peek() || view === "large" || draft.content.peek().answered ? undefined : others.at(-1);
  if (view !== "minimised") for (const other of others) other.view.value = other === beside ? "docked" : "minimised";
  draft.onSaved = undefined;
  if (view !== "minimised") draft.showings.value += 1;
  draft.view.value = view;
  if (!drafts.peek().includes(draft)) drafts.value = [...drafts.peek(), draft];
}

function release(key: string): void {
  void claims.get(key)?.then((end) => end?.());
  claims.delete(key);
}

/** Removes the window of a draft that the server has, or that is sent or discarded. */
export function forget(draft: Draft): void {
  draft.stop();
  draft.files.releaseUrls();
  drafts.value = drafts.peek().filter((other) => other !== draft);
  release(draft.history.key);
}

/** Hides a draft at once. It returns if the server refuses it. */
export function close(draft: Draft): void {
  if (draft.isSending.peek()) return show(draft, "minimised");
  const isChanged = draft.isChanged.peek();
  if (!isChanged && draft.history.emailId === null) return forget(draft);
  draft.hide();
  let isExplained = false;
  draft.onSaved = () => {
    const failure = draft.saveFailure.peek();
    if (!draft.isChanged.peek()) {
      forget(draft);
      if (isChanged) toast(t("Draft saved"));
    } else if (failure?.isTemporary) {
      if (!isExplained) toast(t("The draft is kept on this device until the server can be reached."));
      isExplained = true;
    } else {
      // A file is still being uploaded, or the user must act.
      show(draft, failure ? "docked" : "minimised");
    }
  };
  void (isChanged ? draft.save() : draft.check());
}

export function discard(draft: Draft): void {
  const isWritten = draft.isChanged.peek() || draft.history.emailId !== null;
  if (!isWritten) return forget(draft);
  draft.stop();
  draft.files.cancelAll();
  draft.hide();
  draft.unconfirmed = undefined;
  const restore = () => {
    show(draft);
    draft.resume();
  };
  const shown = toast(t("Draft discarded"), { undo: restore });
  const trash = async () => {
    await trashVersions(draft.history);
    if (draft.view.peek() !== "hidden") return;
    forget(draft);
    await draft.dropCopy();
  };
  draft.enqueue(trash).catch((error: unknown) => {
    shown.close();
    restore();
    toastError(error, t("The draft was not discarded."));
  });
}

/** Takes over a local copy. Returns its draft, unless another tab has it or it has been sent. */
async function recover(key: string): Promise<Draft | undefined> {
  const claimed = claim(key);
  claims.set(key, claimed);
  const isOwn = (await claimed) !== undefined;
  const copy = isOwn ? await readCopy(key) : undefined;
  const { found } = copy?.isSending ? await findSubmission(copy.history.submitted) : {};
  if (copy && found?.emailId !== copy.history.emailId) return new Draft(copy.content, copy.history);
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
    void draft.save();
  }
  if (recovered.length > 0) toast(plural(recovered.length, "{count} unsent draft was recovered", "{count} unsent drafts were recovered"));
}

/**
 * Offers to take the open drafts to a new account with the user's address. That may be the restored account, or that
 * of another person, so only the page that shows the drafts may hand them over. Returns whether the page may be left.
 */
export async function handOverDrafts(accountId: string): Promise<boolean> {
  const isWritten = (draft: Draft) => draft.isChanged.peek() || (draft.history.emailId !== null && !draft.hasEnded.peek());
  const written = drafts.peek().filter((draft) => isWritten(draft) && !draft.isDiscarded);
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
  await atMost(LOGOUT_WAIT_MS, Promise.all(drafts.peek().map((draft) => (draft.isChanged.peek() ? draft.save() : draft.check()))));
  // A copy that is left may be that of another tab.
  if (!drafts.peek().some((draft) => draft.isChanged.peek()) && (await copyKeys()).length === 0) return true;
  return confirm({
    title: t("A draft is not saved"),
    text: t("Its last changes are lost if you log out now."),
    action: t("Log out anyway"),
    danger: true,
  });
}
