// Begins a draft: a new message, a reply, a forward, or the edit of a message. Its window opens at once, with what the
// page knows, so that it gets the next key.

import { type Identity, t } from "../core";
import { toast } from "../ui";
import { type ReplyKind, forwardSubject, replyIdentity, replySubject } from "./addressing";
import { attachFiles } from "./attaching";
import { blank, prefersPlainText, required } from "./blank";
import { complete, loadAnswered } from "./completion";
import { type Address, type Content, type MessageRef, distinct } from "./content";
import { dispatch } from "./delivery";
import { Draft } from "./draft";
import { identities, loadIdentities, ownerOf, refreshIdentities } from "./identities";
import { parseMailto } from "./mailto";
import type { Answerable, ForwardKind, Origin } from "./missing";
import { shownMessage } from "./place";
import { problemText } from "./problems";
import { headingOfShown, recipientsOfReply } from "./shown";
import { type History, newHistory, trashVersions } from "./versions";
import { drafts, forget, show } from "./windows";

export interface Beginning {
  to?: Address[];
  cc?: Address[];
  bcc?: Address[];
  subject?: string;
  text?: string;
  files?: File[];
}

interface Opening {
  origin: Origin;
  content: Content;
  /** Undefined if the page does not know the sender yet. */
  identity?: Identity | undefined;
  isAddressed: boolean;
  history?: History;
}

/** What each draft was opened for. */
const purposes = new WeakMap<Draft, string>();

/** Opens a draft. A second click shows the first one again, and so does a second Reply to the same message. */
function open({ origin, content, identity, isAddressed, history = newHistory() }: Opening): Draft {
  const purpose = JSON.stringify(origin.is === "new" ? content : origin);
  const written = drafts.peek().filter((draft) => draft.isShown.peek());
  const untouched = written.filter((draft) => draft.state.peek().saved === "untouched");
  const known = (origin.is === "reply" ? written : untouched).find((draft) => purposes.get(draft) === purpose);
  const { to, cc, bcc, subject, identityId } = content;
  const missing = { origin, assumed: { to, cc, bcc, subject, identityId }, isAddressed, isSigned: identity !== undefined };
  const draft = known ?? new Draft(content, history, origin.is === "new" && identity ? undefined : missing);
  // Reply all takes the place of a reply that was opened by mistake.
  for (const other of untouched) if (other !== draft && other.content.peek().answered && content.answered) forget(other);
  purposes.set(draft, purpose);
  show(draft);
  if (!known) complete(draft);
  return draft;
}

export function compose({ to = [], cc = [], bcc = [], subject = "", text, files = [] }: Beginning = {}): void {
  const [identity] = identities.peek();
  if (identity) refreshIdentities();
  const empty = blank(identity, prefersPlainText().peek(), text);
  const content = { ...empty, to, cc, bcc: distinct([...bcc, ...empty.bcc]), subject };
  attachFiles(open({ origin: { is: "new" }, content, identity, isAddressed: true }), files);
}

export function composeMailto(url: string): void {
  compose(parseMailto(url));
}

function answer(origin: Origin & { is: "reply" | "forward" }): void {
  const { message } = origin;
  const { accountId } = message;
  const shown = "emailId" in message ? shownMessage(message) : undefined;
  const heading = shown && headingOfShown(shown);
  const identity = heading && replyIdentity(heading, identities.peek(), ownerOf(accountId));
  const isReply = origin.is === "reply";
  const content: Content = {
    ...blank(identity, prefersPlainText().peek()),
    ...(heading && isReply && recipientsOfReply(accountId, heading, origin.how)),
    subject: shown ? (isReply ? replySubject : forwardSubject)(shown.subject ?? "") : "",
    answered: "emailId" in message ? { accountId, emailId: message.emailId, keyword: isReply ? "$answered" : "$forwarded" } : null,
  };
  open({ origin, content, identity, isAddressed: shown !== undefined });
}

export function reply(message: Answerable, how: ReplyKind = "sender"): void {
  answer({ is: "reply", message, how });
}

export function forward(message: Answerable, how: ForwardKind = "inline"): void {
  answer({ is: "forward", message, how });
}

/** Opens with formatted text, which can take up a message of either kind. */
function edit(origin: Origin, history?: History): Draft {
  return open({ origin, content: blank(undefined, false), isAddressed: false, history });
}

export function editAsNew(message: MessageRef): void {
  edit({ is: "copy", message });
}

export function composeFromTemplate(message: MessageRef): void {
  edit({ is: "template", message });
}

/** Opens a draft, or with `folder` one of the user's own templates. */
export function editDraft(message: MessageRef, folder?: History["folder"]): void {
  const { emailId } = message;
  const known = drafts.peek().find((draft) => draft.emailIds.has(emailId));
  if (known?.isSending.peek()) toast(t("This message is being sent."));
  else if (known) show(known);
  else edit({ is: "draft", message }, { ...newHistory(), folder }).emailIds.add(emailId);
}

/** Sends a plain message without a window. With `answering`, it comes from the address that this message was sent to. */
export async function sendPlain(mail: { to: Address[]; subject: string; text: string; answering?: MessageRef | undefined }): Promise<void> {
  const { to, subject, text, answering } = mail;
  const sender = answering ? loadAnswered(answering).then(({ identity }) => identity) : loadIdentities().then(([first]) => required(first));
  const identity = await sender.catch((error: unknown) => Promise.reject(new Error(problemText(error), { cause: error })));
  const draft = new Draft({ ...blank(identity, true), to, bcc: [], subject, body: text }, newHistory());
  draft.copy.value = "unwanted";
  const outcome = await dispatch(draft, null);
  draft.step("finish");
  if (outcome.is !== "returned") return;
  trashVersions(draft.history).catch(() => undefined);
  throw new Error(outcome.reason ?? outcome.problem);
}

/** Sends the message of a List-Unsubscribe URL, to its first address only. The user must have confirmed its words. */
export function sendMailto(url: string, answering?: MessageRef): Promise<void> {
  const { to, subject, text } = parseMailto(url);
  return sendPlain({ to: to.slice(0, 1), subject: subject || "unsubscribe", text: text || "unsubscribe", answering });
}
