// Prints messages with their headers, and with the images that the user has allowed.

import { formatDateTime, plural, t } from "../core";
import { printDocument, sanitizeMail, type PrintedMessage, type Printout } from "../safe";
import { toastError } from "../ui";
import { addressFields } from "./Addresses";
import { factsOf, trustsImages } from "./facts";
import { fileOfPart } from "./files";
import { allowedMessages, MessageImages, shownImages } from "./images";
import { fullAddress, withoutControls, type Content, type Summary } from "./message";
import { omissionNote } from "./omissions";
import { partsOf, type Parts } from "./parts";
import { protectionOf, protectionText } from "./protection";
import type { ThreadView } from "./thread";

/** The images of the last print, which the browser may still need. */
let printedImages: MessageImages[] = [];

/** Loads all that the messages need, and opens the dialog for printing. Reports its own errors. */
export async function printMessages(view: ThreadView, accountId: string, summaries: Summary[]): Promise<void> {
  for (const images of printedImages) images.close();
  printedImages = [];
  try {
    const ids = summaries.map(({ id }) => id);
    await view.loadContents(ids.filter((id) => !view.contents.value.has(id)));
    const isCut = (id: string) => Object.values(view.contents.value.get(id)?.bodyValues ?? {}).some(({ isTruncated }) => isTruncated);
    await view.loadContents(ids.filter(isCut), true);
    const messages = summaries.map(async (summary) => {
      const content = view.contents.value.get(summary.id);
      if (!content) throw new Error(t("A message is not loaded yet."));
      const images = new MessageImages(accountId, content);
      printedImages.push(images);
      const allowsRemote = allowedMessages.value.has(content.blobId) || (await trustsImages(factsOf(accountId, summary, content)));
      const loadImage = images.loader(allowsRemote);
      const parts = partsOf(content, false);
      const loading = parts.sections.flatMap((one) => (one.kind === "image" ? images.ofPart(one.part) : one.kind === "html" ? one.mail.sources.map(loadImage) : []));
      await Promise.all(loading);
      return printed({ accountId, content, parts, images, receivedAt: summary.receivedAt });
    });
    const rest = summaries.length > 1 ? leftOut(view) : [];
    await printDocument({ title: titleOf(summaries[0]), messages: [...(await Promise.all(messages)), ...rest] });
  } catch (error) {
    toastError(error, t("Could not print."));
  }
}

/** Returns the conversation as far as it is loaded, because the browser's own command does not wait. */
export function printoutOf(view: ThreadView, accountId: string): Printout {
  const summaries = view.shown().filter(({ keywords }) => !keywords.$draft);
  const messages = summaries.map(({ id, from, receivedAt, preview }) => {
    const content = view.contents.value.get(id);
    if (content) return printed({ accountId, content, parts: partsOf(content, false), images: shownImages.get(content), receivedAt });
    const fields = [{ label: t("From"), value: (from ?? []).map(fullAddress).join(", ") }, { label: t("Date"), value: formatDateTime(receivedAt) }];
    return { fields, parts: [preview, t("This message was not loaded. “Print conversation” prints all of it.")] };
  });
  return { title: titleOf(summaries[0]), messages: [...messages, ...leftOut(view)] };
}

export function printoutOfAttached(accountId: string, content: Content): Printout {
  return { title: titleOf(content), messages: [printed({ accountId, content, parts: partsOf(content, false), images: shownImages.get(content) })] };
}

function titleOf(message: Pick<Summary, "subject"> | undefined): string {
  return withoutControls(message?.subject ?? "") || t("(no subject)");
}

/** Returns a note on the messages of a long conversation that the page does not list. */
function leftOut(view: ThreadView): PrintedMessage[] {
  const count = (view.ids.value?.length ?? 0) - view.loaded().length;
  return count > 0 ? [{ fields: [], parts: [plural(count, "{count} earlier message is not printed.", "{count} earlier messages are not printed.")] }] : [];
}

interface Source {
  accountId: string;
  content: Content;
  parts: Parts;
  /** Those that are loaded are printed. */
  images: MessageImages | undefined;
  receivedAt?: string;
}

function printed({ accountId, content, parts: { sections, files, isTruncated, isFlattened }, images, receivedAt }: Source): PrintedMessage {
  const fields = addressFields(content).map(([label, list]) => ({ label, value: list.map(fullAddress).join(", ") }));
  const date = content.sentAt ?? receivedAt;
  if (date) fields.push({ label: t("Date"), value: formatDateTime(date) });
  if (files.length > 0) {
    fields.push({ label: t("Attachments"), value: files.map((part) => fileOfPart(accountId, part).name).join(", ") });
  }
  const parts = sections.map((section) => {
    if (section.kind === "image") return sanitizeMail(`<img src="${images?.loaded(section.part) ?? ""}">`);
    return section.kind === "html" ? section.mail : section.text;
  });
  const sources = sections.flatMap((one) => (one.kind === "image" ? [one.part] : one.kind === "html" ? one.mail.sources : []).map((source) => images?.loaded(source)));
  const protection = protectionOf(content);
  const notes = [
    protection && protectionText(protection),
    isTruncated && t("This message is long, so only its beginning is shown."),
    isFlattened && t("This message is too complex, so only its text is shown."),
    omissionNote(sections),
    sources.includes(undefined) && t("Images that were not loaded are not printed."),
  ];
  return { fields, parts: [...parts, ...notes.flatMap((note) => note || [])], loadedImage: (source) => images?.loaded(source) };
}
