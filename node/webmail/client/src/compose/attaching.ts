// Adds files and images to a draft, within the server's size limit.

import { formatSize, isolate, limits, t } from "../core";
import { decodeRaster, isRaster } from "../safe";
import { toast } from "../ui";
import { type Part, partsOctets } from "./content";
import type { Draft } from "./draft";
import { newCid } from "./files";

export function attachmentLimit(): number {
  return Math.min(limits().maxSizeAttachmentsPerEmail, limits().maxSizeUpload);
}

/** Returns the files for which the message has room, and tells the user of the others. */
function fitting(draft: Draft, files: File[]): File[] {
  let octets = partsOctets(draft.content.peek());
  return files.filter((file) => {
    if (octets + file.size <= attachmentLimit()) {
      octets += file.size;
      return true;
    }
    const values = { name: isolate(file.name), size: formatSize(file.size), limit: formatSize(attachmentLimit()) };
    toast(t("{name} ({size}) was not attached. A message can have files of {limit} in all.", values), { tone: "bad" });
    return false;
  });
}

export function attachFiles(draft: Draft, files: File[]): void {
  const parts = fitting(draft, files).map((file) => draft.files.add(file, file.name, null));
  if (parts.length === 0) return;
  draft.addParts(parts);
  draft.touch();
}

/** Returns the parts of the images, which the caller puts into the text. Other files are attached. */
export function embedFiles(draft: Draft, files: File[]): Part[] {
  const accepted = fitting(draft, files);
  attachFiles(draft, accepted.filter((file) => !isRaster(file.type)));
  const images = accepted.filter((file) => isRaster(file.type)).map((file) => draft.files.add(file, file.name, newCid()));
  draft.addParts(images);
  return images;
}

/**
 * Makes parts of the images that sanitized HTML has as data URLs, because many programs do not show those. An image that
 * no recipient could see, or for which the message has no room, is left without a source.
 */
export function adoptImages(draft: Draft, root: ParentNode): void {
  const known = new Set(draft.content.peek().parts.map((part) => `cid:${part.cid ?? ""}`));
  const added = new Map<string, Part>();
  let room = attachmentLimit() - partsOctets(draft.content.peek());
  for (const image of root.querySelectorAll("img")) {
    const { source = "" } = image.dataset;
    const url = image.getAttribute("src") ?? "";
    image.removeAttribute("src");
    if (known.has(source) || /^https?:/i.test(source)) continue;
    const file = added.has(url) ? undefined : decodeRaster(url);
    if (file && file.size <= room) {
      room -= file.size;
      added.set(url, draft.files.add(file, `image.${file.type.replace("image/", "")}`, newCid()));
    }
    const cid = added.get(url)?.cid;
    if (cid) image.dataset.source = `cid:${cid}`;
    else delete image.dataset.source;
  }
  if (added.size > 0) draft.addParts([...added.values()]);
}
