// Blocks a sender with one click, and takes that back.

import { isolate, t } from "../core";
import { type ToastOptions, toast, toastError } from "../ui";
import type { Blockable } from "./from_message";
import { changeSenders, loadSenders } from "./requests";

/** Blocks an address or a domain, and reports that. `action` is offered with the report. */
export async function blockSender({ name, entry }: Blockable, action?: ToastOptions["action"]): Promise<void> {
  const sender = isolate(name);
  const notice = toast(t("Blocking {sender}…", { sender }), { busy: true });
  try {
    const before = await loadSenders();
    const after = await changeSenders({ block: [entry] });
    // The server stores an entry in a form of its own.
    const added = after.blocked.filter((one) => !before.blocked.includes(one));
    const allow = added.filter((one) => before.allowed.includes(one));
    const undo = () =>
      changeSenders({ allow, remove: added.filter((one) => !allow.includes(one)) }).then(
        () => toast(t("{sender} is no longer blocked.", { sender })),
        (error: unknown) => toastError(error, t("{sender} is still blocked.", { sender })),
      );
    // The most specific entry counts.
    const hasExceptions = after.allowed.some((one) => one.endsWith(`@${name}`) || one.endsWith(`.${name}`));
    const text = hasExceptions && !name.includes("@")
      ? t("Further mail from {sender} goes to Junk, except from the senders that you have allowed. Your rules still apply to it.", { sender })
      : t("Further mail from {sender} goes to Junk, unless one of your rules moves or deletes it.", { sender });
    notice.update(text, { action, undo: added.length > 0 ? undo : undefined });
  } catch (error) {
    notice.close();
    toastError(error, t("The sender could not be blocked."));
  }
}
