// Begins a draft: a new message, a reply, a forward, or the edit of a message.

import { type Identity, download, preference, randomId, start, t } from "../core";
import { toast } from "../ui";
import { type ReplyKind, forwardSubject, replyIdentity, replyRecipients, replyReferences, replySubject, validIds } from "./addressing";
import { attachFiles } from "./attaching";
import { withoutBlindCopies } from "./blind-copies";
import { type Address, type Content, type MessageRef, distinct, isSameAddress } from "./content";
import { Draft } from "./draft";
import { ANSWERED_HEADER, parseAnswered } from "./email";
import { addressOf, identities, loadIdentities, ownerOf } from "./identities";
import { parseMailto } from "./mailto";
import { emptyLine, htmlOf, textToHtml } from "./markup";
import { type Original, bodyOf, forwarded, hasHtml, headingOf, isTruncated, loadOriginal, quoted } from "./original";
import { problemText } from "./problems";
import { deliver } from "./sending";
import { signatureNode, signatureText } from "./signature";
import { newHistory, trashVersions } from "./versions";
import { drafts, show } from "./windows";

export interface Beginning {
  to?: Address[];
  cc?: Address[];
  bcc?: Address[];
  subject?: string;
  text?: string;
  files?: File[];
}

export function prefersPlainText() {
  return preference("plainText", false);
}

/** The drafts that are being opened. A second click meanwhile opens no second window. */
const opening = new Set<string>();

function open(what: unknown[], make: () => Promise<Draft>): void {
  const key = JSON.stringify(what);
  if (opening.has(key)) return;
  opening.add(key);
  void make()
    .then(show, (error: unknown) => toast(problemText(error), { tone: "bad" }))
    .finally(() => opening.delete(key));
}

function required(identity: Identity | undefined): Identity {
  if (!identity) throw new Error(t("This account has no address to send from."));
  return identity;
}

/** Returns a message with the identity's settings. `text` is plain; `below` follows the signature, in the body's form. */
function blank(identity: Identity, isPlain: boolean, text = "", below = ""): Content {
  const signature = signatureNode(identity);
  const formatted = [text ? textToHtml(text) : htmlOf(emptyLine()), signature && htmlOf(signature), below].filter(Boolean);
  return {
    identityId: identity.id,
    from: addressOf(identity),
    to: [],
    cc: [],
    bcc: identity.bcc ?? [],
    replyTo: identity.replyTo ?? [],
    subject: "",
    isPlain,
    body: isPlain ? [text, ...[signatureText(identity), below].filter(Boolean)].join("\n\n") : formatted.join(htmlOf(emptyLine())),
    parts: [],
    inReplyTo: [],
    references: [],
    answered: null,
    sharedDraft: null,
  };
}

async function loadAnswered(message: MessageRef): Promise<{ original: Original; identity: Identity }> {
  const [original, all] = await Promise.all([loadOriginal(message, "quoted"), loadIdentities()]);
  return { original, identity: required(replyIdentity(headingOf(original), all, ownerOf(message.accountId))) };
}

export function compose({ to = [], cc = [], bcc = [], subject = "", text, files = [] }: Beginning = {}): void {
  open(["new", to, subject], async () => {
    const content = blank(required((await loadIdentities())[0]), prefersPlainText().peek(), text);
    const draft = new Draft({ ...content, to, cc, bcc: distinct([...bcc, ...content.bcc]), subject }, newHistory());
    attachFiles(draft, files);
    return draft;
  });
}

export function composeMailto(url: string): void {
  compose(parseMailto(url));
}

export function reply(message: MessageRef, how: ReplyKind = "sender"): void {
  open(["reply", message, how], async () => {
    const { original, identity } = await loadAnswered(message);
    const isPlain = prefersPlainText().peek();
    const { text, parts } = bodyOf(original, { accountId: message.accountId, isPlain });
    const own = identities.peek().filter((one) => one.id === identity.id || one.isPersonal);
    const content: Content = {
      ...blank(identity, isPlain, "", quoted(original, text, isPlain)),
      ...replyRecipients(headingOf(original), how, own.map(addressOf)),
      subject: replySubject(original.subject ?? ""),
      parts: parts.filter((part) => part.cid !== null),
      inReplyTo: validIds(original.messageId),
      references: replyReferences(original),
      answered: { accountId: message.accountId, emailId: message.emailId, keyword: "$answered" },
    };
    return new Draft(content, newHistory());
  });
}

async function attachOriginal(draft: Draft, accountId: string, original: Original): Promise<void> {
  const { blobId, size } = original;
  const name = `${(original.subject ?? "").replace(/[\\/:*?"<>|\s]+/g, " ").trim().slice(0, 80) || "message"}.eml`;
  const part = original.bcc
    ? draft.files.add(await withoutBlindCopies(await download(accountId, blobId)), name, null)
    : { key: randomId(), name, type: "message/rfc822", charset: null, size, cid: null, blob: { accountId, blobId } };
  draft.addParts([part]);
}

export function forward(message: MessageRef, how: "inline" | "attachment" = "inline"): void {
  open(["forward", message, how], async () => {
    const { accountId, emailId } = message;
    const { original, identity } = await loadAnswered(message);
    const isPlain = prefersPlainText().peek();
    const body = how === "inline" && !isTruncated(original) ? bodyOf(original, { accountId, isPlain }) : undefined;
    const content: Content = {
      ...blank(identity, isPlain, "", body && forwarded(original, body.text, isPlain)),
      subject: forwardSubject(original.subject ?? ""),
      parts: body?.parts ?? [],
      references: replyReferences(original),
      answered: { accountId, emailId, keyword: "$forwarded" },
    };
    const draft = new Draft(content, newHistory());
    if (!body) await attachOriginal(draft, accountId, original);
    if (!body && how === "inline") toast(t("The message is very long, so it is forwarded as an attachment."));
    return draft;
  });
}

/** Returns a message as the content of a draft. No field shows Reply-To, so only a draft keeps it. */
async function loadCopy(message: MessageRef): Promise<{ original: Original; content: Content }> {
  const [original, all] = await Promise.all([loadOriginal(message, "whole"), loadIdentities()]);
  const [author] = original.from ?? [];
  const matching = all.filter((one) => isSameAddress(one.email, author?.email ?? ""));
  const own = matching.find((one) => one.name === author?.name) ?? matching[0];
  const shared = all.find((one) => one.email === ownerOf(message.accountId));
  const isPlain = !hasHtml(original);
  const { text, parts } = bodyOf(original, { accountId: message.accountId, isPlain });
  const content: Content = {
    ...blank(required(own ?? shared ?? all[0]), isPlain),
    ...((own ?? original.keywords.$draft) && { bcc: original.bcc ?? [] }),
    ...(original.keywords.$draft && { replyTo: original.replyTo ?? [] }),
    to: original.to ?? [],
    cc: original.cc ?? [],
    subject: original.subject ?? "",
    body: text,
    parts,
  };
  return { original, content };
}

export function editAsNew(message: MessageRef): void {
  open(["copy", message], async () => new Draft((await loadCopy(message)).content, newHistory()));
}

export function editDraft(message: MessageRef): void {
  const { accountId, emailId } = message;
  const known = drafts.peek().find((draft) => draft.emailIds.has(emailId) || draft.content.peek().sharedDraft?.emailId === emailId);
  if (known?.view.peek() === "hidden") known.resume();
  if (known) return show(known);
  open(["draft", message], async () => {
    const { original, content } = await loadCopy(message);
    const isOwn = accountId === start.accountId;
    const links = {
      inReplyTo: validIds(original.inReplyTo),
      references: validIds(original.references),
      answered: parseAnswered(original[ANSWERED_HEADER]),
      sharedDraft: isOwn ? null : { accountId, emailId },
    };
    return new Draft({ ...content, ...links }, newHistory(isOwn ? original : undefined));
  });
}

/** Sends a plain message without a window. With `answering`, it comes from the address that this message was sent to. */
export async function sendPlain(mail: { to: Address[]; subject: string; text: string; answering?: MessageRef | undefined }): Promise<void> {
  const { to, subject, text, answering } = mail;
  let draft: Draft | undefined;
  try {
    const identity = answering ? (await loadAnswered(answering)).identity : required((await loadIdentities())[0]);
    draft = new Draft({ ...blank(identity, true), to, bcc: [], subject, body: text }, newHistory());
    draft.needsCopy = false;
    await deliver(draft, null);
  } catch (error) {
    if (draft) trashVersions(draft.history).catch(() => undefined);
    throw new Error(problemText(error), { cause: error });
  }
}

/** Sends the message of a List-Unsubscribe URL, to its first address only. The user must have confirmed its words. */
export function sendMailto(url: string, answering?: MessageRef): Promise<void> {
  const { to, subject, text } = parseMailto(url);
  return sendPlain({ to: to.slice(0, 1), subject: subject || "unsubscribe", text: text || "unsubscribe", answering });
}
