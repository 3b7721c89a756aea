// The text of a draft, formatted or plain.

import { useLayoutEffect, useRef } from "preact/hooks";
import { plural, t } from "../core";
import { countImages, fitForParser } from "../safe";
import { Banner, confirm } from "../ui";
import { formattedText, plainTextOf } from "./appending";
import { adoptImages, attachFiles, embedFiles } from "./attaching";
import { usedParts } from "./content";
import type { Draft } from "./draft";
import { Editor } from "./Editor";
import { identities } from "./identities";
import { reportLosses } from "./losses";
import { element, hasFormatting, htmlOf, parse, plainText, textToHtml } from "./markup";
import { signatureNode, signatureText } from "./signature";
import type { RichText } from "./squire";

/** Puts images at the cursor, and attaches other files. */
export function insertFiles(draft: Draft, editor: RichText | undefined, files: File[]): void {
  if (!editor) return attachFiles(draft, files);
  const images = embedFiles(draft, files);
  if (images.length > 0) editor.focus().saveUndoState();
  for (const { cid, name } of images) {
    const image = element("img", []);
    image.dataset.source = `cid:${cid ?? ""}`;
    image.setAttribute("alt", name);
    image.style.maxWidth = "100%";
    editor.insertElement(image);
  }
}

export async function switchFormat(draft: Draft): Promise<void> {
  const { isPlain, body, identityId } = draft.content.peek();
  if (isPlain) {
    const identity = identities.peek().find((one) => one.id === identityId);
    const signature = signatureNode(identity);
    const [above = "", ...below] = signature ? body.split(signatureText(identity)) : [body];
    const lower = below.join(signatureText(identity)).replace(/^\n/, "");
    const html = signature && below.length > 0 ? textToHtml(above.replace(/\n$/, "")) + htmlOf(signature) + (lower && textToHtml(lower)) : textToHtml(body);
    return draft.rewrite({ isPlain: false, body: html });
  }
  const remote = parse(body).querySelectorAll("img[data-source^=http]").length;
  const lost = remote > 0 ? plural(remote, "{count} image from the web is removed.", "{count} images from the web are removed.") : "";
  const text = `${t("The formatting is removed, and images become attachments.")} ${lost}`.trim();
  if (hasFormatting(body) && !(await confirm({ title: t("Switch to plain text?"), text, action: t("Switch") }))) return;
  const content = draft.content.peek();
  const parts = usedParts(content).map((part) => ({ ...part, cid: null }));
  draft.rewrite({ isPlain: true, body: plainText(content.body), parts });
}

/** Shorter HTML is not checked against the sanitizer's limits at each key. */
const SIMPLE_CHARACTERS = 150_000;

export function Body({ draft, editor, onReady }: { draft: Draft; editor: RichText | undefined; onReady: (editor: RichText | undefined) => void }) {
  const { isPlain, body } = draft.content.value;
  const field = useRef<HTMLTextAreaElement>(null);
  useLayoutEffect(() => {
    const abort = new AbortController();
    draft.text = isPlain ? (field.current ? plainTextOf(field.current, abort.signal) : undefined) : editor && formattedText(editor, abort.signal);
    return () => {
      abort.abort();
      draft.text = undefined;
    };
  }, [isPlain, editor]);
  if (isPlain) {
    const onPaste = (event: ClipboardEvent) => {
      if (!event.clipboardData?.getData("text/plain")) attachFiles(draft, [...(event.clipboardData?.files ?? [])]);
      else reportLosses({ images: countImages(event.clipboardData.getData("text/html")) });
    };
    return (
      <textarea
        ref={field}
        class="composer-plain"
        aria-label={t("Message|body")}
        dir="auto"
        value={body}
        onInput={(event) => draft.change({ body: event.currentTarget.value })}
        onPaste={onPaste}
      />
    );
  }
  const imageUrl = (source: string) => {
    const part = draft.content.peek().parts.find(({ cid }) => `cid:${cid ?? ""}` === source);
    return part && draft.files.imageUrl(part);
  };
  return (
    <>
      {body.length > SIMPLE_CHARACTERS && fitForParser(body) === null && (
        <Banner tone="warn">{t("This message is too complex, so only its text would be sent. Shorten it, or attach a file instead.")}</Banner>
      )}
      <Editor
        label={t("Message|body")}
        html={body}
        revision={draft.revision.value}
        onReady={onReady}
        onLoad={(html) => draft.amend({ body: html })}
        onInput={(html) => html !== draft.content.peek().body && draft.change({ body: html })}
        onFiles={(files) => insertFiles(draft, editor, files)}
        prepare={(fragment) => adoptImages(draft, fragment)}
        imageUrl={imageUrl}
      />
    </>
  );
}
