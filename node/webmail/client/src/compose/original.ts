// Reads a message that is answered, forwarded or edited.

import { type EmailBodyPart, type Picked, type Email, call, defaultFileName, formatDateTime, hiddenParts, randomId, t } from "../core";
import { formatRecipient } from "../contacts";
import { type Losses, contentIdOf, directParagraphs, flowedOf, htmlToText, importHtml, rasterType, sanitizeForEditor, textToFragment, unflow, withLocatedImages } from "../safe";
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

/** Only `whole` leaves a signed text and winmail.dat packed, because a draft keeps its files as they are. */
export async function loadOriginal({ accountId, emailId }: MessageRef, how: "whole" | "copied" | "quoted"): Promise<Original> {
  const { list } = await call("Email/get", {
    accountId,
    ids: [emailId],
    properties: PROPERTIES,
    bodyProperties: ["partId", "blobId", "size", "name", "type", "charset", "disposition", "cid", "headers", "subParts"],
    unwrap: how !== "whole",
    fetchTextBodyValues: true,
    fetchHTMLBodyValues: true,
    maxBodyValueBytes: how === "quoted" ? QUOTED_OCTETS : 0,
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

/** Returns the text of a part. Flowed lines are joined. */
function valueOf(original: Original, part: EmailBodyPart): string | undefined {
  const value = original.bodyValues[part.partId ?? ""]?.value.replace(/\r\n/g, "\n");
  const flowed = part.type === "text/plain" ? flowedOf(part.headers?.find(({ name }) => name.toLowerCase() === "content-type")?.value ?? "") : undefined;
  return value !== undefined && flowed ? unflow(value, flowed) : value;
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
  /** What neither the text nor the parts have. */
  losses: Losses;
  /** How many of the attachments are images that the original shows in its text. */
  detachedImages: number;
}

export function bodyOf(original: Original, options: { accountId: string; isPlain: boolean; keepsHidden?: boolean }): Body {
  const texts = [...original.textBody, ...original.htmlBody].filter((part) => valueOf(original, part) !== undefined);
  const hidden = hiddenParts(original.bodyStructure);
  const isFile = (part: EmailBodyPart) => !texts.some((text) => text.partId === part.partId) && !hidden.has(part.partId);
  const files = leaves(original.bodyStructure).filter(isFile);
  const losses: Losses = { images: 0, links: 0, objects: 0, formatting: false };
  const nodesOf = (part: EmailBodyPart): Node => {
    const value = valueOf(original, part) ?? "";
    if (part.type !== "text/html") return value ? textToFragment(value) : new DocumentFragment();
    const { fragment, losses: own } = importHtml(withLocatedImages(value, part, files), "message", options.keepsHidden);
    losses.images += own.images;
    losses.objects += own.objects;
    losses.formatting ||= own.formatting;
    return fragment;
  };
  const sectionsOf = (body: EmailBodyPart[]) => body.map((part) => ({ part, nodes: element("div", [nodesOf(part)]) }));
  const formatted = sectionsOf(original.htmlBody);
  // The reader shows the plain text if the HTML shows nothing.
  const isEmpty = formatted.every(({ part, nodes }) => !rasterType(part.type) && !nodes.textContent.trim() && !nodes.querySelector("img"));
  const sections = isEmpty && original.textBody.some((part) => part.type === "text/plain") ? sectionsOf(original.textBody) : formatted;
  const images = sections.flatMap(({ nodes }) => Array.from(nodes.querySelectorAll("img")));
  const identified = files.flatMap((file) => {
    const cid = contentIdOf(file);
    return file.blobId && cid !== null ? { cid, file } : [];
  });
  const fileOf = ({ dataset: { source = "" } }: HTMLElement) =>
    source.startsWith("cid:") ? identified.find(({ cid }) => cid === cidOf(source) || `cid:${cid}` === source)?.file : undefined;
  const shown = new Map(images.map((image) => [image, fileOf(image)]));
  const embedded = new Set(Array.from(shown.values(), (file) => file?.partId));
  // Apple Mail puts images between the parts of the text.
  for (const { part, nodes } of sections) {
    const file = rasterType(part.type) && !embedded.has(part.partId) ? files.find(({ partId }) => partId === part.partId) : undefined;
    if (!file) continue;
    const image = Object.assign(document.createElement("img"), { alt: file.name ?? "" });
    image.style.maxWidth = "100%";
    nodes.append(element("div", [image]));
    shown.set(image, file);
  }
  const cids = new Map<EmailBodyPart, string>();
  const detached = new Set<EmailBodyPart>();
  for (const [image, file] of shown) {
    if (file && !options.isPlain && rasterType(file.type, file.name)) {
      cids.set(file, cids.get(file) ?? newCid());
      image.dataset.source = `cid:${cids.get(file) ?? ""}`;
    } else if (file || options.isPlain || !image.matches("[src], [data-source^=http]")) {
      if (file) detached.add(file);
      else losses.images += 1;
      image.remove();
    }
  }
  const parts = files.flatMap((file): Part[] => {
    if (!file.blobId) return [];
    const blob = { accountId: options.accountId, blobId: file.blobId };
    const name = file.name ?? (file.type === "message/rfc822" ? "message.eml" : defaultFileName(file.type));
    const charset = file.type.startsWith("text/") ? file.charset : null;
    const cid = cids.get(file) ?? null;
    const type = (cid && rasterType(file.type, file.name)) ?? partType(file.type);
    return [{ key: randomId(), name, type, charset, size: file.size, cid, blob }];
  });
  const rest = { parts, losses, detachedImages: detached.size };
  if (!options.isPlain) return { text: htmlOf(...sections.map(({ nodes }) => contentOf(nodes))), ...rest };
  const plain = original.textBody.map((part) => {
    const value = valueOf(original, part) ?? "";
    return part.type === "text/html" ? plainText(value) : value;
  });
  // The reader shows the HTML, beside which some programs send an empty text.
  const text = plain.filter(Boolean).join("\n");
  return { text: text.trim() ? text : sections.map(({ nodes }) => htmlToText(nodes)).join("\n"), ...rest };
}

function contentOf(holder: HTMLElement): DocumentFragment {
  const content = new Range();
  content.selectNodeContents(holder);
  return content.extractContents();
}

/** Returns an element with the text of an original, in the direction in which the reader shows it. */
function enclosed(tag: string, html: string): HTMLElement {
  const box = element(tag, [sanitizeForEditor(html)]);
  directParagraphs(box);
  return box;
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
  const quote = enclosed("blockquote", text);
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
  return htmlOf(element("div", [...header, emptyLine(), enclosed("div", text)], FORWARD_CLASS));
}
