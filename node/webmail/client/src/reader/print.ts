// Prints messages with their headers, and with the images that the user has allowed.

import { formatDateTime, t } from "../core";
import { printDocument, sanitizeMail, type PrintedMessage } from "../safe";
import { toastError } from "../ui";
import { addressFields } from "./Addresses";
import { factsOf, trustsImages } from "./facts";
import { fileOfPart } from "./files";
import { allowedMessages, MessageImages } from "./images";
import { fullAddress, withoutControls, type Content, type Summary } from "./message";
import { partsOf, type Section } from "./parts";
import type { ThreadView } from "./thread";

/** The images of the last print, which the browser may still need. */
let printedImages: MessageImages[] = [];

/** Opens the dialog for printing. Reports its own errors. */
export async function printMessages(view: ThreadView, accountId: string, summaries: Summary[]): Promise<void> {
  for (const images of printedImages) images.close();
  printedImages = [];
  try {
    await view.loadContents(summaries.map(({ id }) => id).filter((id) => !view.contents.value.has(id)));
    const messages = summaries.map((summary) => {
      const content = view.contents.value.get(summary.id);
      if (!content) throw new Error(t("A message is not loaded yet."));
      return printed(accountId, summary, content);
    });
    await printDocument(withoutControls(summaries[0]?.subject ?? "") || t("(no subject)"), await Promise.all(messages));
  } catch (error) {
    toastError(error, t("Could not print."));
  }
}

async function printed(accountId: string, summary: Summary, content: Content): Promise<PrintedMessage> {
  const { sections, files, isTruncated } = partsOf(content, false);
  const fields = addressFields(content).map(([label, list]) => ({ label, value: list.map(fullAddress).join(", ") }));
  fields.push({ label: t("Date"), value: formatDateTime(content.sentAt ?? summary.receivedAt) });
  if (files.length > 0) {
    fields.push({ label: t("Attachments"), value: files.map((part) => fileOfPart(accountId, part).name).join(", ") });
  }
  const images = new MessageImages(accountId, content);
  printedImages.push(images);
  const allowsRemote = allowedMessages.value.has(content.blobId) || (await trustsImages(factsOf(accountId, summary, content)));
  const printable = async (section: Section) => {
    if (section.kind === "image") return sanitizeMail(`<img src="${(await images.ofPart(section.part)) ?? ""}">`);
    return section.kind === "html" ? section.mail : section.text;
  };
  const parts = await Promise.all(sections.map(printable));
  if (isTruncated) parts.push(t("This message is long, so only its beginning is shown."));
  return { fields, parts, loadImage: images.loader(allowsRemote) };
}
