// The editor for formatted text, of messages and of signatures.

import { useLayoutEffect, useRef } from "preact/hooks";
import { Shade, htmlToText, importHtml, isOnlyImage, withCopiedImages, withPastedImages } from "../safe";
import { fitForSquire } from "./fitting";
import { editLink } from "./links";
import { reportLosses } from "./losses";
import { RichText } from "./squire";

interface Props {
  label: string;
  /** Is read when the editor appears, and whenever `revision` changes. */
  html: string;
  revision?: number;
  onReady: (editor: RichText | undefined) => void;
  /** Gets the HTML as the editor has adjusted it. */
  onLoad?: (html: string) => void;
  onInput: (html: string) => void;
  /** Gets files that are pasted or dropped. */
  onFiles: (files: File[]) => void;
  /** Changes sanitized nodes before they enter the editor. An image that it leaves without a source is reported as lost. */
  prepare: (fragment: DocumentFragment) => void;
  /** Returns a `data:` URL for a pasted image, if that cannot stay as it is. */
  encodeImage?: (image: Blob) => Promise<string | undefined>;
  /** Returns the URL that shows the image with this source. */
  imageUrl?: (source: string) => Promise<string | null> | undefined;
}

/** The undo history of a text of more than so many octets is limited. */
const UNDO = { documentSizeThreshold: 100_000, undoLimit: 50 };

function showImages(editor: RichText, imageUrl: Props["imageUrl"]): void {
  for (const image of editor.getRoot().querySelectorAll<HTMLImageElement>("img[data-source]:not([src])")) {
    void imageUrl?.(image.dataset.source ?? "")?.then((url) => {
      if (url) editor.modifyDocument(() => (image.src = url));
    });
  }
}

/** Returns the nodes for HTML, and reports what they lack. */
function read(html: string, origin: "paste" | "message", prepare: Props["prepare"]): DocumentFragment {
  const { fragment, losses } = importHtml(html, origin);
  prepare(fragment);
  const empty = fragment.querySelectorAll("img:not([src], [data-source])");
  for (const image of empty) image.remove();
  reportLosses({ ...losses, images: losses.images + empty.length });
  fitForSquire(fragment);
  return fragment;
}

/** Moves the cursor to where something is dropped. */
function moveCursor(editor: RichText, { clientX, clientY }: DragEvent): void {
  const position = "caretPositionFromPoint" in document ? document.caretPositionFromPoint(clientX, clientY) : null;
  const range = position ? new Range() : document.caretRangeFromPoint?.(clientX, clientY);
  if (position) range?.setStart(position.offsetNode, position.offset);
  editor.focus();
  if (range && editor.getRoot().contains(range.startContainer)) editor.setSelection(range);
}

export function Editor(props: Props) {
  const root = useRef<HTMLDivElement>(null);
  const instance = useRef<RichText>();
  const shade = useRef<Shade>();
  const latest = useRef(props);
  latest.current = props;

  useLayoutEffect(() => {
    if (!root.current) return;
    const editor = new RichText(root.current, {
      tagAttributes: { ul: { dir: "auto" }, ol: { dir: "auto" }, blockquote: { dir: "auto" } },
      willCutCopy: withCopiedImages,
      undo: UNDO,
      toPlainText: htmlToText,
      didError: reportError,
      sanitizeToDOMFragment: (html) => read(html, instance.current?.isPasting ? "paste" : "message", latest.current.prepare),
    });
    const colors = new Shade(root.current);
    shade.current = colors;
    editor.addEventListener("input", () => {
      colors.update();
      showImages(editor, latest.current.imageUrl);
      latest.current.onInput(editor.currentHtml());
    });
    instance.current = editor;
    latest.current.onReady(editor);
    return () => {
      editor.destroy();
      colors.close();
      instance.current = undefined;
      latest.current.onReady(undefined);
    };
  }, []);

  useLayoutEffect(() => {
    const editor = instance.current;
    if (!editor) return;
    editor.modifyDocument(() => editor.setHTML(latest.current.html));
    shade.current?.update();
    showImages(editor, latest.current.imageUrl);
    latest.current.onLoad?.(editor.currentHtml());
  }, [props.revision]);

  /** Takes files and HTML. Squire takes plain text, and what is moved within the editor. */
  const onTransfer = (event: ClipboardEvent | DragEvent) => {
    const editor = instance.current;
    const data = event instanceof DragEvent ? event.dataTransfer : event.clipboardData;
    if (!editor || !data || (event instanceof DragEvent && editor._dragRange)) return;
    const transfer = { html: data.getData("text/html"), rtf: data.getData("text/rtf"), files: [...data.files] };
    // Word and Excel add a picture of the text that is copied, which the user does not want.
    const takesFiles = transfer.files.length > 0 && isOnlyImage(transfer.html);
    const wantsText = event instanceof ClipboardEvent && (editor._isShiftDown || editor.hasFormat("PRE")) && data.types.includes("text/plain");
    if (!takesFiles && (!transfer.html || wantsText)) return;
    event.preventDefault();
    event.stopPropagation();
    if (event instanceof DragEvent) moveCursor(editor, event);
    if (takesFiles) return props.onFiles(transfer.files);
    const html = withPastedImages(transfer, props.encodeImage);
    if (typeof html === "string") editor.insertHTML(html, true);
    else void html.then((whole) => instance.current?.insertHTML(whole, true));
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "k" || !(event.ctrlKey || event.metaKey) || !instance.current) return;
    event.preventDefault();
    void editLink(instance.current);
  };
  return (
    <div class="editor" onPasteCapture={onTransfer} onDropCapture={onTransfer} onKeyDown={onKeyDown}>
      <div ref={root} class="editor-text" role="textbox" aria-multiline="true" aria-label={props.label} tabIndex={0} />
    </div>
  );
}
