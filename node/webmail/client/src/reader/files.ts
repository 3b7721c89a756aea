// The files of a message, be they its parts or within a winmail.dat, and what can be shown of each.

import { download, downloadUrl, saveFile, t, type EmailBodyPart } from "../core";
import { rasterType } from "../safe";
import { withoutControls } from "./message";
import { readTnef } from "./tnef";

/** Larger files are only downloaded. */
const PREVIEW_OCTETS = { image: 30 << 20, text: 1 << 20 };

const TEXT_TYPE = /^(text\/(plain|csv|markdown|x-[\w-]+|calendar|vcard|rfc822-headers)|application\/json|message\/.*(status|notification|headers))$/;

export interface AttachedFile {
  name: string;
  type: string;
  size: number;
  /** The part, unless the file was unpacked from one. */
  part?: EmailBodyPart;
  read(signal: AbortSignal): Promise<Blob>;
  save(): void;
}

/** Returns how a file opens. HTML, SVG and all else that could run is only downloaded. */
export function previewKind({ name, type, size, part }: AttachedFile): "image" | "text" | "message" | undefined {
  if (rasterType(type, name) !== null) return size <= PREVIEW_OCTETS.image ? "image" : undefined;
  if (part && (/^message\/(rfc822|global)$/.test(type) || /\.eml$/i.test(name))) return "message";
  const isText = TEXT_TYPE.test(type) || /\.(txt|log|csv|md)$/i.test(name);
  return isText && size <= PREVIEW_OCTETS.text ? "text" : undefined;
}

export function fileOfPart(accountId: string, part: EmailBodyPart): AttachedFile {
  const { type, size } = part;
  const blobId = part.blobId ?? "";
  const name = withoutControls(part.name ?? "").trim() || defaultName(type);
  return {
    name,
    type,
    size,
    part,
    read: (signal) => download(accountId, blobId, { signal }),
    save: () => saveFile(downloadUrl(accountId, blobId, name, "application/octet-stream"), name),
  };
}

function defaultName(type: string): string {
  if (type === "message/rfc822") return `${t("Attached message")}.eml`;
  const extension = /^(?:image\/|text\/(?=html)|application\/(?=pdf))(\w+)/.exec(type)?.[1];
  return `${t("Attachment")}.${extension ?? (TEXT_TYPE.test(type) ? "txt" : "bin")}`;
}

export function isTnef({ name, type }: AttachedFile): boolean {
  return type.endsWith("tnef") || name.toLowerCase() === "winmail.dat";
}

export interface Unpacked {
  files: AttachedFile[];
  hasOnlyRtf: boolean;
}

/** Returns the files within a winmail.dat. */
export async function unpack(file: AttachedFile, signal: AbortSignal): Promise<Unpacked> {
  const octets = new Uint8Array(await (await file.read(signal)).arrayBuffer());
  const { files: packed, hasOnlyRtf } = readTnef(octets);
  const files = packed.map((found) => {
    // With the sender's type, the URL of this blob could be a page of this origin.
    const blob = new Blob([found.content], { type: "application/octet-stream" });
    const type = found.type || blob.type;
    const name = withoutControls(found.name) || defaultName(type);
    return { name, type, size: blob.size, read: () => Promise.resolve(blob), save: () => saveFile(blob, name) };
  });
  return { files, hasOnlyRtf };
}

/** Decodes text in the named charset, or else as UTF-8. */
export function decodeText(octets: ArrayBuffer, charset: string | null | undefined): string {
  try {
    // The server names US-ASCII for a file without a charset.
    return new TextDecoder(charset && charset !== "us-ascii" ? charset : "utf-8").decode(octets);
  } catch {
    return new TextDecoder().decode(octets);
  }
}
