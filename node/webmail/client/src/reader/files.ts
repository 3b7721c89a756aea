// The files of a message, what can be shown of each, and how they are saved.

import { CARD_TYPE, defaultFileName, download, downloadUrl, extras, formatSize, saveFile, t, TEXT_TYPE, type EmailBodyPart } from "../core";
import { rasterType } from "../safe";
import { withoutControls } from "./message";

/** Larger files are only downloaded. */
const PREVIEW_OCTETS = { image: 30 << 20, pdf: 100 << 20, cards: 4 << 20, text: 1 << 20 };
/** More is not put into one archive, which the browser holds until it is saved. */
const ARCHIVE = { octets: 256 << 20, files: 1_000 };
/** A longer name loses its beginning. */
const NAME_CHARACTERS = 500;

export interface AttachedFile {
  name: string;
  type: string;
  size: number;
  /** Where the server has it, unless it is within the HTML. */
  stored?: { accountId: string; part: EmailBodyPart };
  read(signal?: AbortSignal): Promise<Blob>;
  save(): void;
}

export type PreviewKind = keyof typeof PREVIEW_OCTETS | "message";

function kindOf({ name, type }: AttachedFile): PreviewKind | undefined {
  if (rasterType(type, name) !== null) return "image";
  if (/^message\/(rfc822|global)$/.test(type) || /\.eml$/i.test(name)) return "message";
  if (/\/(x-)?pdf$/.test(type) || /\.pdf$/i.test(name)) return "pdf";
  if (CARD_TYPE.test(type) || /\.(vcf|vcard)$/i.test(name)) return "cards";
  return TEXT_TYPE.test(type) || /\.(txt|log|csv|md)$/i.test(name) ? "text" : undefined;
}

/** Returns how a file opens. HTML, SVG and all else that could run is only downloaded. */
export function previewKind(file: AttachedFile): PreviewKind | undefined {
  const kind = kindOf(file);
  return kind === "message" || (kind && file.size <= PREVIEW_OCTETS[kind]) ? kind : undefined;
}

export function fileOfPart(accountId: string, part: EmailBodyPart): AttachedFile {
  const { type, size } = part;
  const blobId = part.blobId ?? "";
  const name = withoutControls(part.name ?? "").trim().slice(-NAME_CHARACTERS) || defaultFileName(type);
  return {
    name,
    type,
    size,
    stored: { accountId, part },
    read: (signal) => download(accountId, blobId, { signal }),
    save: () => saveFile(downloadUrl(accountId, blobId, name, "application/octet-stream"), name),
  };
}

/** Returns the picture in a `data:` URL, or undefined if that is damaged. */
export function fileOfDataUrl(url: string): AttachedFile | undefined {
  const type = rasterType(/^data:([\w/]+);base64,/i.exec(url)?.[1] ?? "");
  try {
    const blob = new Blob([Uint8Array.from(atob(url.slice(url.indexOf(",") + 1)), (character) => character.charCodeAt(0))]);
    const name = defaultFileName(type ?? "");
    return type === null ? undefined : { name, type, size: blob.size, read: () => Promise.resolve(blob), save: () => saveFile(blob, name) };
  } catch {
    return undefined;
  }
}

/** Saves files as one ZIP archive. If one of them cannot be read, nothing is saved. */
export async function saveArchive(files: AttachedFile[], title: string): Promise<void> {
  if (files.length > ARCHIVE.files || files.reduce((sum, { size }) => sum + size, 0) > ARCHIVE.octets) {
    const limits = { count: ARCHIVE.files, size: formatSize(ARCHIVE.octets) };
    throw new Error(t("An archive holds at most {count} files and {size}. Download these one by one.", limits));
  }
  const { safeName, zip } = await extras.load();
  const read = [];
  for (const file of files) read.push({ name: file.name, content: await file.read() });
  const { stem } = safeName(`${withoutControls(title).trim().slice(0, 80) || t("Attachments")}.zip`);
  saveFile(await zip(read, new Date()), `${stem}.zip`);
}
