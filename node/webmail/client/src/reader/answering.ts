// Lets the user answer a conversation without waiting for the server.

import { forward, reply, useShownConversation } from "../compose";
import { t, useShortcuts } from "../core";
import type { Place, ThreadView } from "./thread";

/** Gives drafts the loaded messages, and binds the keys for answering until the conversation is loaded. */
export function useAnswering(view: ThreadView, { accountId, threadId, emailId, mailboxId, single }: Place): void {
  useShownConversation({ accountId, ids: view.ids.value, contents: view.contents });
  const last = single && emailId !== undefined ? { accountId, emailId } : { accountId, threadId, mailboxId };
  const when = () => view.ids.peek() === undefined;
  useShortcuts(t("Conversation"), [
    { keys: "r", when, run: () => reply(last) },
    { keys: "a", when, run: () => reply(last, "all") },
    { keys: "f", when, run: () => forward(last) },
  ]);
}
