// The properties of a message that the reader asks for.

import type { Email, EmailAddress, Picked } from "../core";

/** What a collapsed message needs. The server has these without reading the message. */
export const SUMMARY = ["blobId", "size", "mailboxIds", "keywords", "receivedAt", "from", "subject", "preview", "hasAttachment"] as const;

/** What an open message needs. These never change. */
export const CONTENT = [
  "blobId", "size", "headers", "from", "sender", "replyTo", "to", "cc", "bcc", "subject", "sentAt",
  "bodyStructure", "textBody", "htmlBody", "attachments", "bodyValues",
] as const;

/** A text is cut here until the user asks for all of it, because a longer one takes seconds to show. */
const FIRST_TEXT_OCTETS = 512 * 1024;

export type Summary = Picked<Email, (typeof SUMMARY)[number]>;
export type Content = Pick<Email, (typeof CONTENT)[number]>;

/** Returns the arguments with which Email/get and Email/parse return a `Content`. */
export function contentArguments(isWhole = false) {
  return {
    properties: CONTENT,
    bodyProperties: ["partId", "blobId", "size", "name", "type", "charset", "disposition", "cid", "headers"],
    unwrap: true,
    fetchHTMLBodyValues: true,
    fetchTextBodyValues: true,
    maxBodyValueBytes: isWhole ? 0 : FIRST_TEXT_OCTETS,
  };
}

/** Returns whether a message counts as not yet read. */
export function isUnread({ keywords }: Summary): boolean {
  return !keywords.$seen && !keywords.$draft;
}

/** Removes the characters with which a name can show its letters in another order, as in `exe.pdf`. */
export function withoutControls(text: string): string {
  return text.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, "");
}

export function displayName({ name, email }: EmailAddress): string {
  return withoutControls(name ?? "").trim() || withoutControls(email);
}

/** Returns `Name <address>`, or the address alone. */
export function fullAddress(address: EmailAddress): string {
  const name = displayName(address);
  const email = withoutControls(address.email);
  return name === email ? email : `${name} <${email}>`;
}
