// Decides which parts of a message are its text and which are files.

import { hiddenParts, type EmailBodyPart } from "../core";
import { contentIdOf, rasterType, sanitizeMail, withLocatedImages, type SafeMail } from "../safe";
import type { Content } from "./message";
import { valuesOf } from "./verdict";

/** Further parts of the text are offered as files, because each may need a frame. */
const SHOWN_PARTS = 20;
/** So are the parts that begin after so many characters. */
const SHOWN_CHARACTERS = 256 * 1024;

export type Section =
  | { kind: "html"; mail: SafeMail }
  | { kind: "text"; text: string; flowed: { deletesSpace: boolean } | undefined }
  | { kind: "image"; part: EmailBodyPart };

export interface Parts {
  sections: Section[];
  files: EmailBodyPart[];
  /** The pictures that only the HTML shows. */
  pictures: EmailBodyPart[];
  hasRemoteImages: boolean;
  isTruncated: boolean;
  hasEncodingProblem: boolean;
  isFlattened: boolean;
  /** Whether its HTML has something that is never shown, such as a frame. */
  hasActiveContent: boolean;
}

/** Returns the raster image to which a `cid:` URL refers (RFC 2392). */
export function partOfCid(content: Content, source: string): EmailBodyPart | undefined {
  const given = source.slice("cid:".length);
  const decoded = given.replace(/%([0-7][0-9a-f])/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
  const matches = (part: EmailBodyPart) => [given, decoded].includes(contentIdOf(part) ?? "") && rasterType(part.type, part.name) !== null;
  return content.attachments.find(matches) ?? content.htmlBody.find(matches);
}

function sectionOf(content: Content, part: EmailBodyPart): Section | undefined {
  const text = content.bodyValues[part.partId ?? ""]?.value;
  if (text === undefined) return rasterType(part.type) === null ? undefined : { kind: "image", part };
  if (part.type === "text/html") return { kind: "html", mail: sanitizeMail(withLocatedImages(text, part, content.attachments)) };
  const type = valuesOf(part.headers ?? [], "content-type")[0] ?? "";
  const flowed = /format="?flowed/i.test(type) ? { deletesSpace: /delsp="?yes/i.test(type) } : undefined;
  return { kind: "text", text, flowed };
}

function isEmpty(section: Section): boolean {
  return section.kind === "html" ? section.mail.isEmpty : section.kind === "text" && section.text.trim() === "";
}

/** Sanitizes and sorts the parts. The plain text is used on request, or if the HTML shows nothing. */
export function partsOf(content: Content, prefersPlain: boolean): Parts {
  const body = prefersPlain ? content.textBody : content.htmlBody;
  let characters = 0;
  const read = body.map((part, at) => {
    const section = at < SHOWN_PARTS && characters < SHOWN_CHARACTERS ? sectionOf(content, part) : undefined;
    characters += content.bodyValues[part.partId ?? ""]?.value.length ?? 0;
    return { part, section };
  });
  const sources = read.flatMap(({ section }) => (section?.kind === "html" ? section.mail.sources : []));
  const cids = sources.filter((source) => source.startsWith("cid:"));
  const embedded = new Set(cids.map((source) => partOfCid(content, source)?.partId));
  const sections = read.flatMap(({ part, section }) => (!section || isEmpty(section) || embedded.has(part.partId) ? [] : section));
  if (sections.length === 0 && !prefersPlain) return partsOf(content, true);
  const others = read.filter(({ section }) => !section || section.kind === "image").map(({ part }) => part);
  const hidden = hiddenParts(content.bodyStructure);
  const files = [...new Map([...others, ...content.attachments].map((part) => [part.partId, part])).values()].filter(({ partId }) => !hidden.has(partId));
  const isPicture = (part: EmailBodyPart) => embedded.has(part.partId) && part.disposition !== "attachment";
  const values = body.flatMap(({ partId }) => content.bodyValues[partId ?? ""] ?? []);
  return {
    sections,
    files: files.filter((part) => !isPicture(part)),
    pictures: files.filter(isPicture),
    hasRemoteImages: sources.length > cids.length,
    isTruncated: values.some((value) => value.isTruncated),
    isFlattened: sections.some((section) => section.kind === "html" && section.mail.isFlattened),
    hasActiveContent: values.some(({ value }) => /<(i?frame|object|embed|svg|video|audio|script|form)\b/i.test(value)),
    // Most old mail has stray octets, which matter only if they show.
    hasEncodingProblem: values.some(({ isEncodingProblem, value }) => isEncodingProblem && /[^\t\n -~]/.test(value)),
  };
}
