// The dialog in which an identity and its signature are changed or created.

import { useState } from "preact/hooks";
import { formatRecipient, isValidAddress, parseRecipients } from "../contacts";
import { type Identity, SetFailure, call, checkSet, errorText, start, t } from "../core";
import { htmlToText } from "../safe";
import { Banner, Button, Dialog, TextField } from "../ui";
import type { Address } from "./content";
import { Editor } from "./Editor";
import { reloadIdentities } from "./identities";
import { smallImage } from "./logo";
import { htmlOf, parse } from "./markup";
import { signatureNode } from "./signature";
import type { RichText } from "./squire";
import { Toolbar } from "./Toolbar";

function listText(addresses: Address[] | null | undefined): string {
  return (addresses ?? []).map((address) => formatRecipient(address)).join(", ");
}

function signatures(html: string): Pick<Identity, "htmlSignature" | "textSignature"> {
  const root = parse(html);
  const textSignature = htmlToText(root);
  const isEmpty = textSignature.trim() === "" && !root.querySelector("img");
  return isEmpty ? { htmlSignature: "", textSignature: "" } : { htmlSignature: htmlOf(...root.childNodes), textSignature };
}

/** A signature has no parts to which a Content-ID could refer. */
function dropPartNames(fragment: DocumentFragment): void {
  for (const image of fragment.querySelectorAll('img[data-source^="cid:"]')) image.removeAttribute("data-source");
}

function failureText(error: unknown): string {
  const type = error instanceof SetFailure ? error.type : undefined;
  if (type === "forbiddenFrom") return t("You may not send from this address. An administrator can add it as an alias.");
  if (type === "tooLarge") return t("The signature is too large. Use fewer or smaller images.");
  return errorText(error);
}

async function store(identity: Identity | undefined, email: string, settings: Partial<Identity>): Promise<void> {
  const { accountId } = start;
  const args = identity ? { accountId, update: { [identity.id]: settings } } : { accountId, create: { new: { ...settings, email } } };
  checkSet(await call("Identity/set", args, { idempotent: identity !== undefined }));
  await reloadIdentities();
}

export function IdentityDialog({ identity, onClose }: { identity: Identity | undefined; onClose: () => void }) {
  const [name, setName] = useState(identity?.name ?? start.name);
  const [email, setEmail] = useState(identity?.email ?? "");
  const [replyTo, setReplyTo] = useState(listText(identity?.replyTo));
  const [bcc, setBcc] = useState(listText(identity?.bcc));
  const [html, setHtml] = useState(() => htmlOf(...(signatureNode(identity)?.childNodes ?? [])));
  const [editor, setEditor] = useState<RichText>();
  const [problem, setProblem] = useState<string>();
  const [isBusy, setBusy] = useState(false);

  const insertImages = async (files: File[]) => {
    for (const file of files) {
      const image = await smallImage(file);
      if (image) editor?.focus().insertImage(image.url, { width: String(image.width), alt: "" });
      else setProblem(t("This image cannot be used. Choose a small PNG or JPEG file."));
    }
  };
  const save = () => {
    const lists = { replyTo: parseRecipients(replyTo), bcc: parseRecipients(bcc) };
    const invalid = [email.trim(), ...[...lists.replyTo, ...lists.bcc].map((one) => one.email)].find((one) => !isValidAddress(one));
    if (invalid !== undefined) return setProblem(t("This is not a mail address: {addresses}", { addresses: invalid }));
    const orNull = (list: Address[]) => (list.length > 0 ? list : null);
    setBusy(true);
    store(identity, email.trim(), { name: name.trim(), replyTo: orNull(lists.replyTo), bcc: orNull(lists.bcc), ...signatures(html) })
      .then(onClose, (error: unknown) => setProblem(failureText(error)))
      .finally(() => setBusy(false));
  };
  const footer = (
    <>
      <Button onClick={onClose}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary" busy={isBusy}>
        {t("Save")}
      </Button>
    </>
  );
  return (
    <Dialog title={identity?.email ?? t("Add a sender address")} size="medium" onClose={onClose} onSubmit={save} footer={footer}>
      <div class="stack">
        {problem && <Banner tone="bad">{problem}</Banner>}
        {!identity && <TextField label={t("Address")} value={email} onValue={setEmail} inputMode="email" required />}
        <TextField label={t("Name")} value={name} onValue={setName} />
        <div class="signature">
          <span aria-hidden="true">{t("Signature")}</span>
          <div class="signature-box">
            <Editor
              label={t("Signature")}
              html={html}
              onReady={setEditor}
              onInput={setHtml}
              onFiles={(files) => void insertImages(files)}
              prepare={dropPartNames}
              encodeImage={async (image) => (await smallImage(image))?.url}
            />
            {editor && <Toolbar editor={editor} onImages={(files) => void insertImages(files)} />}
          </div>
        </div>
        <TextField label={t("Replies go to")} hint={t("Leave it empty to get replies at this address.")} value={replyTo} onValue={setReplyTo} />
        <TextField label={t("Always send a blind copy to")} value={bcc} onValue={setBcc} />
      </div>
    </Dialog>
  );
}
