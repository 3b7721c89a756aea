// Reads a message that is answered, forwarded or edited.

import { type EmailBodyPart, type Picked, type Email, call, formatDateTime, randomId, t } from "../core";
import { formatRecipient } from "../contacts";
import { rasterType, sanitizeForEditor, textToFragment } from "../safe";
import type { Heading } from "./addressing";
import { type Address, type MessageRef, type Part, partType } from "./content";
import { ANSWERED_HEADER } from "./email";
import { newCid } from "./files";
import { FORWARD_CLASS, QUOTE_CLASS, element, emptyLine, htmlOf, plainText } from "./markup";
import { leaves } from "./versions";

const PROPERTIES = [
  "blobId",
  "size",
  "keywords",
  "messageId",
  "inReplyTo",
  "references",
  "from",
  "to",
  "cc",
  "bcc",
  "replyTo",
  "subject",
  "sentAt",
  "receivedAt",
  "bodyStructure",
  "textBody",
  "htmlBody",
  "bodyValues",
  "header:Mail-Followup-To:asAddresses",
  "header:List-Post:asURLs",
  "header:Delivered-To:asText:all",
  ANSWERED_HEADER,
] as const;

export type Original = Picked<Email, (typeof PROPERTIES)[number]>;

/** Longest text that is quoted, in octets. The editor would be slow with more. */
const QUOTED_OCTETS = 1 << 20;
/** Signatures of a message say nothing about its parts in another. */
const SIGNATURE_TYPE = /^application\/(x-)?(pgp|pkcs7)-signature$/;

export async function loadOriginal({ accountId, emailId }: MessageRef, length: "whole" | "quoted"): Promise<Original> {
  const { list } = await call("Email/get", {
    accountId,
    ids: [emailId],
    properties: PROPERTIES,
    bodyProperties: ["partId", "blobId", "size", "name", "type", "charset", "disposition", "cid", "subParts"],
    fetchTextBodyValues: true,
    fetchHTMLBodyValues: true,
    maxBodyValueBytes: length === "quoted" ? QUOTED_OCTETS : 0,
  });
  if (!list[0]) throw new Error(t("The message no longer exists."));
  return list[0];
}

export function headingOf(original: Original): Heading {
  return {
    from: original.from ?? [],
    to: original.to ?? [],
    cc: original.cc ?? [],
    replyTo: original.replyTo ?? [],
    followupTo: original["header:Mail-Followup-To:asAddresses"] ?? [],
    listPost: original["header:List-Post:asURLs"] ?? [],
    deliveredTo: original["header:Delivered-To:asText:all"].map((text) => text.trim()),
  };
}

export function isTruncated(original: Original): boolean {
  return Object.values(original.bodyValues).some((value) => value.isTruncated);
}

export function hasHtml(original: Original): boolean {
  return original.htmlBody.some((part) => part.type === "text/html");
}

function valueOf(original: Original, part: EmailBodyPart): string | undefined {
  return original.bodyValues[part.partId ?? ""]?.value.replace(/\r\n/g, "\n");
}

function cidOf(source: string): string {
  try {
    return decodeURIComponent(source.slice("cid:".length));
  } catch {
    return source.slice("cid:".length);
  }
}

export interface Body {
  /** In the form that `isPlain` has asked for. */
  text: string;
  /** The images of the text have new Content-IDs. All other files are attachments. */
  parts: Part[];
}

export function bodyOf(original: Original, options: { accountId: string; isPlain: boolean }): Body {
  const texts = [...original.textBody, ...original.htmlBody].filter((part) => valueOf(original, part) !== undefined);
  const isFile = (part: EmailBodyPart) => !texts.some((text) => text.partId === part.partId) && !SIGNATURE_TYPE.test(part.type);
  const files = leaves(original.bodyStructure).filter(isFile);
  const nodes = original.htmlBody.map((part) => {
    const value = valueOf(original, part) ?? "";
    return part.type === "text/html" ? sanitizeForEditor(value) : value ? textToFragment(value) : new DocumentFragment();
  });
  const root = element("div", nodes);
  const cids = new Map<EmailBodyPart, string>();
  for (const image of root.querySelectorAll<HTMLElement>('img[data-source^="cid:" i]')) {
    const file = files.find((part) => part.cid === cidOf(image.dataset.source ?? ""));
    if (file && !options.isPlain && rasterType(file.type, file.name)) {
      cids.set(file, cids.get(file) ?? newCid());
      image.dataset.source = `cid:${cids.get(file) ?? ""}`;
    } else image.remove();
  }
  const parts = files.flatMap((file): Part[] => {
    if (!file.blobId) return [];
    const blob = { accountId: options.accountId, blobId: file.blobId };
    const name = file.name ?? (file.type === "message/rfc822" ? "message.eml" : t("Attachment"));
    const charset = file.type.startsWith("text/") ? file.charset : null;
    const cid = cids.get(file) ?? null;
    const type = (cid && rasterType(file.type, file.name)) ?? partType(file.type);
    return [{ key: randomId(), name, type, charset, size: file.size, cid, blob }];
  });
  if (!options.isPlain) return { text: htmlOf(...root.childNodes), parts };
  const plain = original.textBody.map((part) => {
    const value = valueOf(original, part) ?? "";
    return part.type === "text/html" ? plainText(value) : value;
  });
  return { text: plain.filter(Boolean).join("\n"), parts };
}

function named(addresses: Address[] | null): string {
  return (addresses ?? []).map((address) => formatRecipient(address)).join(", ");
}

function timeOf(original: Original): string {
  const sent = new Date(original.sentAt ?? original.receivedAt);
  return formatDateTime(Number.isNaN(sent.getTime()) ? original.receivedAt : sent);
}

/** Returns the quote of a reply, in the form of `text`. */
export function quoted(original: Original, text: string, isPlain: boolean): string {
  const line = t("On {time}, {author} wrote:", { time: timeOf(original), author: named(original.from) });
  if (isPlain) return `${line}\n${text.trimEnd().replace(/^(>?)/gm, (mark) => (mark ? ">>" : "> "))}\n`;
  const quote = element("blockquote", [sanitizeForEditor(text)]);
  quote.setAttribute("type", "cite");
  return htmlOf(element("div", [element("div", [line]), quote], QUOTE_CLASS));
}

/** Returns a forwarded message with its header, in the form of `text`. Bcc is left out. */
export function forwarded(original: Original, text: string, isPlain: boolean): string {
  const lines = [
    `---------- ${t("Forwarded message")} ----------`,
    t("From: {value}", { value: named(original.from) }),
    t("Date: {value}", { value: timeOf(original) }),
    t("Subject: {value}", { value: original.subject ?? "" }),
    ...(original.to?.length ? [t("To: {value}", { value: named(original.to) })] : []),
    ...(original.cc?.length ? [t("Cc: {value}", { value: named(original.cc) })] : []),
  ];
  if (isPlain) return `${lines.join("\n")}\n\n${text}`;
  const header = lines.map((line) => element("div", [line]));
  return htmlOf(element("div", [...header, emptyLine(), element("div", [sanitizeForEditor(text)])], FORWARD_CLASS));
}
