// Loads what a draft lacks when it opens, and adds that without disturbing the user, who may be typing.

import { type Identity, call, download, randomId, start, t } from "../core";
import { isDiscarded } from "../mail/mailboxes";
import { toast } from "../ui";
import { forwardSubject, replyIdentity, replyReferences, replySubject, validIds } from "./addressing";
import { adoptImages } from "./attaching";
import { blank, following, required, signatureOf } from "./blank";
import { withoutBlindCopies } from "./blind-copies";
import { type Content, type MessageRef, type Part, distinct, isSameAddress } from "./content";
import type { Draft } from "./draft";
import { ANSWERED_HEADER, parseAnswered } from "./email";
import { identities, loadIdentities, ownerOf } from "./identities";
import { reportLosses } from "./losses";
import { hasFormatting, htmlOf, parse, plainText } from "./markup";
import { type Answerable, type Missing, type Origin, isEdit, joinFields } from "./missing";
import { type Original, bodyOf, forwarded, hasHtml, headingOf, isTruncated, loadOriginal, quoted } from "./original";
import { problemText } from "./problems";
import { recipientsOfReply } from "./shown";

interface Loaded {
  identity: Identity;
  /** Whether the message that is edited is plain text. */
  isPlain?: boolean;
  /** Returns the draft without a signature and without a line for the user's text, and reports what it lacks. */
  content: (isPlain: boolean) => Content;
  /** The Email that the draft replaces. */
  replaces?: Original | undefined;
}

/** So many of a conversation's last messages are searched for the one that is answered. */
const SEARCHED_MESSAGES = 100;

/** Returns the message, or the last that the conversation shows. */
async function messageOf(message: Answerable): Promise<MessageRef> {
  const { accountId } = message;
  if ("emailId" in message) return { accountId, emailId: message.emailId };
  const [thread] = (await call("Thread/get", { accountId, ids: [message.threadId] })).list;
  const ids = thread?.emailIds.slice(-SEARCHED_MESSAGES) ?? [];
  const { list } = await call("Email/get", { accountId, ids, properties: ["keywords", "mailboxIds"] });
  const sent = ids.flatMap((id) => list.find((email) => email.id === id && !email.keywords.$draft) ?? []);
  const kept = sent.filter(({ mailboxIds }) => Object.keys(mailboxIds).some((id) => id === message.mailboxId || !isDiscarded(accountId, id)));
  const last = kept.at(-1) ?? sent.at(-1);
  if (!last) throw new Error(t("The message no longer exists."));
  return { accountId, emailId: last.id };
}

export async function loadAnswered(answerable: Answerable): Promise<{ message: MessageRef; original: Original; identity: Identity }> {
  const message = await messageOf(answerable);
  const [original, all] = await Promise.all([loadOriginal(message, "quoted"), loadIdentities()]);
  return { message, original, identity: required(replyIdentity(headingOf(original), all, ownerOf(message.accountId))) };
}

async function loadReply(origin: Origin & { is: "reply" }): Promise<Loaded> {
  const { message, original, identity } = await loadAnswered(origin.message);
  const content = (isPlain: boolean): Content => {
    const { text, parts, losses, detachedImages } = bodyOf(original, { accountId: message.accountId, isPlain });
    reportLosses({ ...losses, images: losses.images + detachedImages, end: isTruncated(original) });
    return {
      ...blank(identity, isPlain),
      ...recipientsOfReply(message.accountId, headingOf(original), origin.how),
      subject: replySubject(original.subject ?? ""),
      body: quoted(original, text, isPlain),
      parts: parts.filter((part) => part.cid !== null),
      inReplyTo: validIds(original.messageId),
      references: replyReferences(original),
      answered: { ...message, keyword: "$answered" },
    };
  };
  return { identity, content };
}

async function asAttachment(draft: Draft, accountId: string, original: Original): Promise<Part> {
  const { blobId, size } = original;
  const name = `${(original.subject ?? "").replace(/[\\/:*?"<>|\s]+/g, " ").trim().slice(0, 80) || "message"}.eml`;
  if (original.bcc) return draft.files.add(await withoutBlindCopies(await download(accountId, blobId)), name, null);
  return { key: randomId(), name, type: "message/rfc822", charset: null, size, cid: null, blob: { accountId, blobId } };
}

async function loadForward(draft: Draft, origin: Origin & { is: "forward" }): Promise<Loaded> {
  const { message, original, identity } = await loadAnswered(origin.message);
  const { accountId } = message;
  const attached = origin.how === "inline" && !isTruncated(original) ? [] : [await asAttachment(draft, accountId, original)];
  if (attached.length > 0 && origin.how === "inline") toast(t("The message is very long, so it is forwarded as an attachment."));
  const content = (isPlain: boolean): Content => {
    const body = attached.length > 0 ? undefined : bodyOf(original, { accountId, isPlain });
    if (body) reportLosses(body.losses);
    return {
      ...blank(identity, isPlain),
      subject: forwardSubject(original.subject ?? ""),
      body: body ? forwarded(original, body.text, isPlain) : "",
      parts: body?.parts ?? attached,
      references: replyReferences(original),
      answered: { ...message, keyword: "$forwarded" },
    };
  };
  return { identity, content };
}

/** Loads a message that is edited. No field shows Reply-To, so only a draft keeps it. */
async function loadEdited({ is, message }: Origin & { message: MessageRef }): Promise<Loaded> {
  const { accountId, emailId } = message;
  const [original, all] = await Promise.all([loadOriginal(message, is === "copy" ? "copied" : "whole"), loadIdentities()]);
  const [author] = original.from ?? [];
  const matching = all.filter((one) => isSameAddress(one.email, author?.email ?? ""));
  const own = matching.find((one) => one.name === author?.name) ?? matching[0];
  const identity = required(own ?? all.find((one) => one.email === ownerOf(accountId)) ?? all[0]);
  const isOwn = accountId === start.accountId;
  const content = (isPlain: boolean): Content => {
    const { text, parts, losses } = bodyOf(original, { accountId, isPlain, keepsHidden: is === "draft" });
    reportLosses(losses);
    return {
      ...blank(identity, isPlain),
      ...((own ?? original.keywords.$draft) && { bcc: distinct([...(original.bcc ?? []), ...(is === "template" ? (identity.bcc ?? []) : [])]) }),
      ...(original.keywords.$draft && { replyTo: original.replyTo ?? [] }),
      to: original.to ?? [],
      cc: original.cc ?? [],
      subject: original.subject ?? "",
      body: text,
      parts,
      ...(is === "draft" && {
        inReplyTo: validIds(original.inReplyTo),
        references: validIds(original.references),
        answered: parseAnswered(original[ANSWERED_HEADER]),
        sharedDraft: isOwn ? null : { accountId, emailId },
      }),
    };
  };
  return { identity, isPlain: !hasHtml(original), content, replaces: is === "draft" && isOwn ? original : undefined };
}

async function load(draft: Draft, { origin, assumed }: Missing): Promise<Loaded> {
  if (origin.is === "reply") return loadReply(origin);
  if (origin.is === "forward") return loadForward(draft, origin);
  if (origin.is !== "new") return loadEdited(origin);
  const identity = required((await loadIdentities())[0]);
  return { identity, content: (isPlain) => ({ ...blank(identity, isPlain), ...assumed, identityId: identity.id, bcc: distinct([...assumed.bcc, ...(identity.bcc ?? [])]), body: "" }) };
}

function isEmpty(html: string): boolean {
  const root = parse(html);
  return root.childElementCount <= 1 && !root.textContent && !root.querySelector("img");
}

/** Does for a draft without a window what its editor would do. */
function withAdoptedImages(draft: Draft, html: string): string {
  const root = parse(html);
  adoptImages(draft, root);
  const lost = root.querySelectorAll("img:not([src], [data-source])");
  for (const image of lost) image.remove();
  reportLosses({ images: lost.length });
  return htmlOf(...root.childNodes);
}

/** Returns what was typed into the formatted text as plain text, with a line for what follows. Notes the cursor. */
function typedAsPlain(draft: Draft): string {
  const { before, after } = draft.text?.aroundCursor?.() ?? { before: plainText(draft.content.peek().body), after: "" };
  draft.cursor = before.length;
  return `${before}${after}\n`;
}

function arrive(draft: Draft, missing: Missing, loaded: Loaded): void {
  const { origin, assumed, isSigned } = missing;
  const current = draft.content.peek();
  const isBlank = isEdit(origin) && isEmpty(current.body);
  const becomesPlain = !isBlank && loaded.isPlain === true && !current.isPlain && !hasFormatting(current.body);
  const isReplaced = isBlank || becomesPlain;
  const typed = becomesPlain ? typedAsPlain(draft) : isBlank ? "" : current.body;
  const isPlain = (isReplaced ? loaded.isPlain : undefined) ?? current.isPlain;
  const content = loaded.content(isPlain);
  // With the sender that the user has chosen, the draft has got its signature.
  const isChosen = current.identityId !== assumed.identityId;
  const isUnsigned = !isSigned && !isChosen && origin.is !== "copy" && origin.is !== "draft";
  const signature = isUnsigned ? signatureOf(loaded.identity, isPlain) : "";
  const rest = isEdit(origin) ? content.body + following(isPlain, signature) : following(isPlain, signature, content.body);
  const bcc = isChosen ? distinct(content.bcc, loaded.identity.bcc ?? []) : content.bcc;
  draft.amend({
    ...content,
    ...joinFields(missing, current, { ...content, bcc }),
    ...(isChosen && { identityId: current.identityId, from: current.from, replyTo: current.replyTo }),
    parts: [...content.parts, ...current.parts],
    body: typed,
  });
  const { text } = draft;
  if (text && !isReplaced) draft.amend({ body: rest ? text.append(rest) : typed });
  else draft.amend({ body: typed + (text || isPlain ? rest : withAdoptedImages(draft, rest)) });
  if (isReplaced) draft.revision.value += 1;
  if (loaded.replaces) draft.adopt(loaded.replaces);
}

/** Loads what a draft lacks, also after a failure. */
export function complete(draft: Draft): void {
  const { missing } = draft;
  if (!missing) return;
  const run = async () => {
    try {
      const loaded = await load(draft, missing);
      if (loaded.isPlain === true || draft.content.peek().isPlain) await draft.text?.composed();
      arrive(draft, missing, loaded);
      draft.step("loaded");
    } catch (error) {
      draft.loadProblem.value = problemText(error);
      draft.step("loadFailed");
    }
  };
  draft.step("load");
  draft.loading = run();
}

/** Lets the user go on without what could not be loaded. A draft that was to be edited stays as it is. */
export function giveUp(draft: Draft): void {
  const { from, identityId } = draft.content.peek();
  const identity = identities.peek().find(({ email }) => isSameAddress(email, from.email));
  draft.amend({ identityId: identityId || (identity?.id ?? "") });
  draft.history.emailId = null;
  draft.emailIds.clear();
  draft.step("loaded");
}
