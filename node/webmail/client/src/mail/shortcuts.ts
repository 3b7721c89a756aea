// The keys of the mail page, which are Gmail's.

import { compose } from "../compose";
import { navigate, start, t, useShortcuts } from "../core";
import { toastError } from "../ui";
import { type Commands, commandsFor, openSubject, rowSubject, selectionSubject } from "./commands";
import { chooseFolder } from "./FolderChooser";
import { mailboxById } from "./mailboxes";
import { FLAGGED, folderHref, placeHref } from "./routes";
import { close, currentView, open, place } from "./views";

function cursorRow() {
  const view = currentView();
  const message = view?.list.find(view.selection.cursor.peek())?.message;
  return view && message && { view, message };
}

/** Runs a command on the selection, or else on the open conversation, or else on the cursor's row. */
function act(name: Exclude<keyof Commands, "hasUnread">): (event: KeyboardEvent) => void {
  return (event) => {
    // A key that is held would delete one conversation after the other.
    if (event.repeat) return;
    const view = currentView();
    const row = cursorRow();
    const subject = view && (selectionSubject(view) ?? openSubject(view) ?? (row && rowSubject(view, row.message)));
    const command = view && subject && commandsFor(view, subject)[name];
    if (command && !command.disabled) command.run();
  };
}

async function goToFolder(): Promise<void> {
  const chosen = await chooseFolder({ title: t("Go to folder"), accountId: place.peek().accountId, accepts: (_, { myRights }) => myRights.mayReadItems });
  const mailbox = chosen && mailboxById(chosen.accountId, chosen.mailboxId);
  if (chosen && mailbox) navigate(folderHref(chosen.accountId, mailbox));
}

export function useMailShortcuts(): void {
  const goTo = (folder: string) => () => navigate(placeHref({ accountId: start.accountId, folder }));
  const onCursor = (run: (row: NonNullable<ReturnType<typeof cursorRow>>) => void) => ({
    when: () => cursorRow() !== undefined,
    run: () => [cursorRow()].forEach((row) => row && run(row)),
  });
  const isSelecting = () => currentView()?.selection.isActive.peek() === true;
  useShortcuts(t("Mail"), [
    { keys: "c", label: t("Compose"), run: () => compose() },
    { keys: ["o", "Enter"], label: t("Open"), ...onCursor(({ view, message }) => open(view, message)) },
    { keys: "u", label: t("Back to the list"), run: close },
    { keys: "x", label: t("Select"), ...onCursor(({ view, message }) => view.selection.toggle(message)) },
    { keys: "* a", label: t("Select all"), run: () => currentView()?.selection.selectAll().catch(toastError) },
    { keys: ["* n", "Escape"], label: t("Clear selection"), when: isSelecting, run: () => currentView()?.selection.clear() },
    { keys: "Escape", when: () => place.peek().threadId !== undefined, run: close },
    { keys: "e", label: t("Archive"), run: act("archive") },
    { keys: ["#", "Delete"], label: t("Delete"), run: act("remove") },
    { keys: "!", label: t("Junk, or not junk"), run: act("junk") },
    { keys: "v", label: t("Move"), run: act("move") },
    { keys: "b", label: t("Snooze"), run: act("snooze") },
    { keys: "m", label: t("Mute, or unmute"), run: act("mute") },
    { keys: "s", label: t("Flag"), run: act("flag") },
    { keys: "I", label: t("Mark as read"), run: act("read") },
    { keys: "U", label: t("Mark as unread"), run: act("unread") },
  ]);
  useShortcuts(t("Go to"), [
    { keys: "g i", label: t("Inbox"), run: goTo("inbox") },
    { keys: "g b", label: t("Snoozed"), run: goTo("snoozed") },
    { keys: "g d", label: t("Drafts"), run: goTo("drafts") },
    { keys: "g t", label: t("Sent"), run: goTo("sent") },
    { keys: "g a", label: t("Archive|folder"), run: goTo("archive") },
    { keys: "g s", label: t("Flagged"), run: goTo(FLAGGED) },
    { keys: "g l", label: t("Go to folder"), run: goToFolder },
  ]);
}
