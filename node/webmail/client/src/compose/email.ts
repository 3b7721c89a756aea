// Turns a draft into the properties of a new Email (RFC 8621 §4.6).

import { type EmailCreate, offsetAt } from "../core";
import { fixDirections, makeReadable, sanitizeForEditor, serializeForSending } from "../safe";
import type { Address, Answered, Content, Part } from "./content";
import { plainText } from "./markup";

/** Tells a draft that is opened again which message it answers. The version that is sent lacks it. */
export const ANSWERED_HEADER = "header:X-Sterna-Answers:asText";

export function parseAnswered(header: string | null): Answered | null {
  const [keyword, accountId, emailId] = header?.trim().split(/\s+/) ?? [];
  const isKnown = keyword === "$answered" || keyword === "$forwarded";
  return isKnown && accountId && emailId ? { keyword, accountId, emailId } : null;
}

/** A draft may have half-typed addresses. The server refuses only the characters that would end one. */
function storable(addresses: Address[]): Address[] {
  return addresses.map(({ name, email }) => {
    const [, quoted = "", rest = ""] = /^("(?:[^"\\]|\\.)*")?(.*)$/s.exec(email) ?? [];
    return { name, email: quoted + rest.replace(/[<>,;]/g, " ") };
  });
}

/** Returns the current time with the offset of the user's zone. */
function localNow(): string {
  const east = Math.round(offsetAt(Date.now()) / 60_000);
  const digits = (value: number) => String(Math.floor(value)).padStart(2, "0");
  const zone = `${east < 0 ? "-" : "+"}${digits(Math.abs(east) / 60)}:${digits(Math.abs(east) % 60)}`;
  return new Date(Date.now() + east * 60_000).toISOString().slice(0, 19) + zone;
}

function outgoingHtml(body: string): string {
  const fragment = sanitizeForEditor(body);
  // Editing can take light text off its dark background.
  makeReadable(fragment, "message");
  fixDirections(fragment);
  // Many programs only indent a quote.
  for (const quote of fragment.querySelectorAll<HTMLElement>("blockquote:not([style])")) {
    const side = quote.closest("[dir]")?.getAttribute("dir") === "rtl" ? "right" : "left";
    quote.style.cssText = `margin: 0; margin-${side}: 0.8ex; border-${side}: 2px solid #ccc; padding-${side}: 1ex`;
  }
  return serializeForSending(fragment);
}

export interface Version {
  mailboxId: string;
  messageId: string;
  /** The parts that the user's account has. */
  parts: Part[];
  isFinal: boolean;
}

export function emailOf(content: Content, version: Version): EmailCreate {
  const { answered, isPlain, body } = content;
  const note = answered && !version.isFinal ? `${answered.keyword} ${answered.accountId} ${answered.emailId}` : null;
  return {
    mailboxIds: { [version.mailboxId]: true },
    keywords: { $draft: true, $seen: true },
    messageId: [version.messageId],
    sentAt: localNow(),
    from: [content.from],
    to: storable(content.to),
    cc: storable(content.cc),
    bcc: storable(content.bcc),
    replyTo: storable(content.replyTo),
    subject: content.subject,
    inReplyTo: content.inReplyTo,
    references: content.references,
    [ANSWERED_HEADER]: note,
    textBody: [{ partId: "text", type: "text/plain" }],
    htmlBody: isPlain ? [] : [{ partId: "html", type: "text/html" }],
    bodyValues: isPlain
      ? { text: { value: body } }
      : { text: { value: plainText(body) }, html: { value: outgoingHtml(body) } },
    attachments: version.parts.map(({ blob, name, type, charset, cid }) => ({
      blobId: blob?.blobId ?? null,
      name,
      type,
      charset,
      cid,
      disposition: cid === null ? "attachment" : "inline",
    })),
  };
}
