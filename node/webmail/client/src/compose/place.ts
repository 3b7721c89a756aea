// Ties drafts to the reading pane: an answer stands below its conversation, and steps aside with it.

import { type ReadonlySignal, signal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { isPhone } from "../core";
import type { MessageRef } from "./content";
import type { Draft } from "./draft";
import type { Shown } from "./shown";
import { drafts, openDraft } from "./windows";

export interface ShownConversation {
  accountId: string;
  /** Undefined while it loads. */
  ids: readonly string[] | undefined;
  contents: ReadonlySignal<ReadonlyMap<string, Shown>>;
}

/** The box that the reading pane has left for the open draft. */
export const paneBox = signal<DOMRect | undefined>(undefined);

let shown: { current: ShownConversation } | undefined;
/** The answers that were minimised because the user has left their conversation. */
const parked = new WeakSet<Draft>();

export function shownMessage({ accountId, emailId }: MessageRef): Shown | undefined {
  return shown?.current.accountId === accountId ? shown.current.contents.peek().get(emailId) : undefined;
}

function isAnswerIn(draft: Draft, { accountId, ids }: ShownConversation): boolean {
  const { answered } = draft.content.peek();
  return answered?.accountId === accountId && ids?.includes(answered.emailId) === true;
}

function park(conversation: ShownConversation): void {
  const draft = openDraft.peek();
  // After Back, the focus may still be in the draft. The next keys must not become shortcuts.
  if (!draft || !isAnswerIn(draft, conversation) || document.activeElement?.closest(".composer, dialog")) return;
  parked.add(draft);
  draft.view.value = "minimised";
}

/** Shows the answer again. The focus stays where it is, because the user may only be passing by. */
function unpark(conversation: ShownConversation): void {
  const draft = drafts.peek().find((one) => parked.has(one) && isAnswerIn(one, conversation));
  if (!draft || openDraft.peek() || isPhone.peek()) return;
  parked.delete(draft);
  draft.view.value = "docked";
}

/** Declares the conversation that the reading pane shows. */
export function useShownConversation(conversation: ShownConversation): void {
  const latest = useRef(conversation);
  latest.current = conversation;
  useLayoutEffect(() => {
    shown = latest;
    return () => {
      if (shown === latest) shown = undefined;
      park(latest.current);
    };
  }, []);
  useLayoutEffect(() => unpark(latest.current), [conversation.ids === undefined]);
}
