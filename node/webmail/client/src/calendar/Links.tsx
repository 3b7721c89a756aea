// The links and files of an event. A target that must not be opened from here is shown as text.

import { Batch, type Id, downloadUrl, formatSize, saveFile, start, t } from "../core";
import { linkTarget } from "../safe";
import { toastError } from "../ui";
import { emailOf } from "./people";
import type { EventData, Link } from "./types";

/** Messages of the organizer among which a file of the invitation is looked for. */
const SEARCHED_MESSAGES = 30;

/** The files of a message, to which `cid:` URLs refer (RFC 2392). */
export interface MailFiles {
  accountId: Id;
  parts: readonly { cid?: string | null; blobId?: Id | null; name?: string | null }[];
}

/** Controls of direction could hide the ending of a name. */
const plain = (text: string) => text.replace(/[\p{Cc}\p{Cf}]/gu, "");

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

const partIn = ({ parts }: MailFiles, href: string) => parts.find(({ cid, blobId }) => blobId && cid === decoded(href.slice("cid:".length)));

/** A calendar has only the reference to a file that did not fit into it. The message with the invitation has its content. */
async function invitationFiles({ organizerCalendarAddress, title }: EventData): Promise<MailFiles> {
  const { accountId } = start;
  const from = emailOf(organizerCalendarAddress);
  const batch = new Batch();
  const filter = { ...(from && { from }), ...(title && { subject: JSON.stringify(title) }) };
  const found = batch.add("Email/query", { accountId, filter, sort: [{ property: "receivedAt", isAscending: false }], limit: SEARCHED_MESSAGES });
  const messages = batch.add("Email/get", { accountId, ids: found.ref("/ids"), properties: ["attachments"] });
  await batch.send();
  return { accountId, parts: messages.result.list.flatMap(({ attachments }) => attachments) };
}

async function saveFromMail({ href, title }: Link, event: EventData, mail?: MailFiles): Promise<void> {
  const files = mail && partIn(mail, href) ? mail : await invitationFiles(event);
  const part = partIn(files, href);
  if (!part?.blobId) throw new Error(t("This file came with the message of the invitation, which was not found."));
  const name = plain(part.name ?? title ?? "") || t("Attachment");
  saveFile(downloadUrl(files.accountId, part.blobId, name, "application/octet-stream"), name);
}

function saveInline(href: string, name: string): void {
  const comma = href.indexOf(",");
  const content = href.slice(comma + 1).replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(parseInt(hex, 16)));
  try {
    const octets = /;base64$/i.test(href.slice(0, comma)) ? atob(content) : content;
    saveFile(new Blob([Uint8Array.from(octets, (octet) => octet.charCodeAt(0))]), name);
  } catch {
    toastError(new Error(t("This file is damaged.")));
  }
}

export const isFile = ({ href, rel }: Link): boolean => rel === "enclosure" || /^(data|cid):/i.test(href);

export function EventLink({ link, event, mail }: { link: Link; event: EventData; mail?: MailFiles }) {
  const { href } = link;
  const title = plain(link.title ?? "");
  if (/^data:/i.test(href)) {
    const ending = /^data:\w+\/([a-z]{3,4})[;,]/i.exec(href)?.[1];
    const name = title || [t("Attachment"), ending ?? (/^data:text\/plain/i.test(href) ? "txt" : "bin")].join(".");
    const size = link.size ?? Math.round((href.length - href.indexOf(",") - 1) * 0.75);
    return <li><button type="button" class="event-file" onClick={() => saveInline(href, name)}><bdi>{name}</bdi></button> <span class="muted small">{formatSize(size)}</span></li>;
  }
  if (/^cid:/i.test(href)) {
    // The label shows that the file is only in the message.
    const name = plain((mail && partIn(mail, href))?.name ?? "") || [t("File in the invitation"), title].filter(Boolean).join(": ");
    return <li><button type="button" class="event-file" onClick={() => void saveFromMail(link, event, mail).catch(toastError)}><bdi>{name}</bdi></button></li>;
  }
  const target = linkTarget(href);
  if (!target || !/^(https?|mailto|tel):/.test(target)) return <li>{title && <><bdi>{title}</bdi>{": "}</>}<bdi class="event-target">{plain(href)}</bdi></li>;
  // The sender chooses the title, so the place to which it leads stands beside it.
  const place = new URL(target).host || target;
  return (
    <li>
      <a href={target} title={target} target="_blank" rel="noopener noreferrer"><bdi>{title || (target.length > 80 ? `${target.slice(0, 60)}…` : target)}</bdi></a>
      {(title || target.length > 80) && <> <bdi class="muted small">{place}</bdi></>}
    </li>
  );
}
