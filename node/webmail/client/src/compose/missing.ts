// A draft opens at once. This describes what it still lacks, and joins that with what the user has entered meanwhile.

import type { ReplyKind } from "./addressing";
import { type Content, type MessageRef, type RecipientRole, distinct } from "./content";

/** A message, or the last one of a conversation that is not loaded yet. */
export type Answerable = MessageRef | { accountId: string; threadId: string; mailboxId: string | undefined };

export type ForwardKind = "inline" | "attachment";

/** What a draft begins with. */
export type Origin =
  | { is: "new" }
  | { is: "reply"; message: Answerable; how: ReplyKind }
  | { is: "forward"; message: Answerable; how: ForwardKind }
  | { is: "copy" | "draft" | "template"; message: MessageRef };

export type Fields = Pick<Content, RecipientRole | "subject">;

/** It is plain data, so that the loading goes on in another tab. */
export interface Missing {
  origin: Origin;
  /** The fields and the sender with which the draft has opened. */
  assumed: Fields & Pick<Content, "identityId">;
  /** Whether the page knew the recipients and the subject. */
  isAddressed: boolean;
  /** Whether the page knew the sender, so that the draft has its signature. */
  isSigned: boolean;
}

/** Returns whether the message itself is edited, and not quoted. */
export function isEdit({ is }: Origin): boolean {
  return is === "copy" || is === "draft" || is === "template";
}

/** Returns the loaded fields with the user's changes. */
export function joinFields({ origin, assumed }: Missing, current: Fields, loaded: Fields): Fields {
  const join = (role: RecipientRole) => {
    const removed = distinct(assumed[role], current[role]);
    return distinct([...distinct(loaded[role], removed), ...distinct(current[role], assumed[role])]);
  };
  const typed = isEdit(origin) ? `${loaded.subject} ${current.subject}`.trimStart() : current.subject;
  return { to: join("to"), cc: join("cc"), bcc: join("bcc"), subject: current.subject === assumed.subject ? loaded.subject : typed };
}
