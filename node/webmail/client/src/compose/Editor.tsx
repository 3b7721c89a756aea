// The editor for formatted text, of messages and of signatures.

import { useLayoutEffect, useRef } from "preact/hooks";
import { htmlToText, sanitizeForEditor } from "../safe";
import { editLink } from "./links";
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
  /** Gets files that are pasted. */
  onFiles: (files: File[]) => void;
  /** May change sanitized nodes before they enter the editor. */
  prepare?: (fragment: DocumentFragment) => void;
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

/** Word adds a picture of the text that is copied, which the user does not want. */
function pastedFiles({ clipboardData }: ClipboardEvent): File[] {
  const hasText = htmlToText(clipboardData?.getData("text/html") ?? "").replace(/\[.*?\]/g, "").trim() !== "";
  return hasText ? [] : [...(clipboardData?.files ?? [])];
}

export function Editor(props: Props) {
  const root = useRef<HTMLDivElement>(null);
  const instance = useRef<RichText>();
  const latest = useRef(props);
  latest.current = props;

  useLayoutEffect(() => {
    if (!root.current) return;
    const editor = new RichText(root.current, {
      undo: UNDO,
      toPlainText: htmlToText,
      didError: reportError,
      sanitizeToDOMFragment(html) {
        const fragment = sanitizeForEditor(html);
        latest.current.prepare?.(fragment);
        return fragment;
      },
    });
    editor.addEventListener("input", () => {
      showImages(editor, latest.current.imageUrl);
      latest.current.onInput(editor.currentHtml());
    });
    instance.current = editor;
    latest.current.onReady(editor);
    return () => {
      editor.destroy();
      latest.current.onReady(undefined);
    };
  }, []);

  useLayoutEffect(() => {
    const editor = instance.current;
    if (!editor) return;
    editor.modifyDocument(() => editor.setHTML(latest.current.html));
    showImages(editor, latest.current.imageUrl);
    latest.current.onLoad?.(editor.currentHtml());
  }, [props.revision]);

  const onPaste = (event: ClipboardEvent) => {
    const files = pastedFiles(event);
    if (files.length === 0) return;
    event.preventDefault();
    event.stopPropagation();
    props.onFiles(files);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "k" || !(event.ctrlKey || event.metaKey) || !instance.current) return;
    event.preventDefault();
    void editLink(instance.current);
  };
  return (
    <div class="editor" onPasteCapture={onPaste} onKeyDown={onKeyDown}>
      <div ref={root} class="editor-text" role="textbox" aria-multiline="true" aria-label={props.label} tabIndex={0} />
    </div>
  );
}
