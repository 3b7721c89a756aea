// Templates are messages in the folder Templates, as in Thunderbird. So backups, exports and other programs have them.

import { Batch, type Email, call, checkSet, start, t } from "../core";
import { ensureMailbox } from "../mail/mailboxes";
import { toast, toastError } from "../ui";
import { type Content, type MessageRef, distinct, usedParts } from "./content";
import { Draft } from "./draft";
import { isUploaded } from "./files";
import { identities } from "./identities";
import { reportLosses } from "./losses";
import { FORWARD_CLASS, QUOTE_CLASS, SIGNATURE_CLASS, htmlOf, parse } from "./markup";
import { bodyOf, loadOriginal } from "./original";
import { signatureText } from "./signature";
import { templatesFolder } from "./templates-folder";
import { newHistory } from "./versions";
import { close } from "./windows";

export type Template = Pick<Email, "id" | "subject" | "preview" | "hasAttachment">;

/** So many of the newest templates are listed. The folder shows all. */
const LISTED_TEMPLATES = 200;

export async function loadTemplates(signal: AbortSignal): Promise<Template[]> {
  const { accountId } = start;
  const folder = templatesFolder(accountId);
  if (!folder) return [];
  const batch = new Batch();
  const sort = [{ property: "receivedAt", isAscending: false }];
  const query = batch.add("Email/query", { accountId, filter: { inMailbox: folder.id }, sort, limit: LISTED_TEMPLATES });
  const got = batch.add("Email/get", { accountId, ids: query.ref("/ids"), properties: ["subject", "preview", "hasAttachment"] });
  await batch.send({ signal });
  return [...got.result.list].sort((one, other) => (one.subject ?? "").localeCompare(other.subject ?? ""));
}

/** Returns the body without the signature and the answered message, which each new draft has itself. */
function ownBody({ isPlain, body, identityId, answered }: Content): string {
  if (isPlain) {
    const signature = signatureText(identities.peek().find(({ id }) => id === identityId));
    const end = answered ? body.search(/^(.*[:：]\n>|-{5,} .* -{5,}$)/m) : -1;
    return (end < 0 ? body : body.slice(0, end)).replace(signature, "").trimEnd();
  }
  const root = parse(body);
  for (const node of root.querySelectorAll(`:scope > :is(.${SIGNATURE_CLASS}, .${QUOTE_CLASS}, .${FORWARD_CLASS})`)) node.remove();
  while (root.lastElementChild?.matches("div:has(> br:only-child)") && !root.lastElementChild.textContent) root.lastElementChild.remove();
  return htmlOf(...root.childNodes);
}

/** Saves a copy of a draft as a new template. That of an answer has no recipients. */
export function saveAsTemplate(draft: Draft): void {
  const content = draft.snapshot();
  const identity = identities.peek().find(({ id }) => id === content.identityId);
  const recipients = content.answered ? { to: [], cc: [], bcc: [] } : { bcc: distinct(content.bcc, identity?.bcc ?? []) };
  const own = { ...content, ...recipients, body: ownBody(content), inReplyTo: [], references: [], answered: null, sharedDraft: null };
  // The draft's next version ends the blobs of its files, so it waits for the template.
  void draft.enqueue(async () => {
    const template = new Draft({ ...own, parts: [] }, { ...newHistory(), folder: "templates" });
    for (const part of usedParts({ ...own, parts: draft.content.peek().parts })) {
      const file = isUploaded(part) ? undefined : await draft.files.local(part);
      template.addParts([file ? { ...part, key: template.files.add(file, part.name, part.cid).key, blob: null } : part]);
    }
    template.touch();
    close(template);
    await template.save();
  });
}

/** Loads a template. Returns the function that adds its fields and files to the draft, and returns its text. */
export async function loadTemplate(draft: Draft, message: MessageRef): Promise<() => string> {
  const original = await loadOriginal(message, "whole");
  return () => {
    const content = draft.snapshot();
    const { text, parts, losses } = bodyOf(original, { accountId: message.accountId, isPlain: content.isPlain });
    reportLosses(losses);
    const isAddressed = content.answered !== null || content.to.length > 0;
    const recipients = { to: original.to ?? [], cc: distinct([...content.cc, ...(original.cc ?? [])]), bcc: distinct([...content.bcc, ...(original.bcc ?? [])]) };
    draft.addParts(parts);
    draft.change({ ...(!isAddressed && recipients), subject: content.subject || (original.subject ?? "") });
    return text;
  };
}

export async function deleteTemplate(emailId: string): Promise<void> {
  const { accountId } = start;
  const moveTo = async (mailboxId: string) => checkSet(await call("Email/set", { accountId, update: { [emailId]: { mailboxIds: { [mailboxId]: true } } } }, { idempotent: true }));
  const folderId = templatesFolder(accountId)?.id ?? "";
  await moveTo(await ensureMailbox(accountId, "trash"));
  toast(t("Template moved to Trash"), { undo: () => moveTo(folderId).catch((error: unknown) => toastError(error, t("This could not be undone."))) });
}
