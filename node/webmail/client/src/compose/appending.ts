// Adds text to the end of a draft while the user writes. The cursor, an input method and Undo are not affected.

import type { ShownText } from "./draft";
import { plainText } from "./markup";
import type { RichText } from "./squire";

/** Stands for the cursor. It is a character for private use. */
const CURSOR = "\uE001";

/** Follows the input method of a field until `signal` aborts. Returns the function that waits for its end. */
function followComposition(field: HTMLElement, signal: AbortSignal): () => Promise<void> {
  let composition = Promise.resolve();
  const begin = () => {
    composition = new Promise((resolve) => {
      // Safari sends the last `input` after the end.
      field.addEventListener("compositionend", () => setTimeout(resolve), { once: true, signal });
      signal.addEventListener("abort", () => resolve(), { once: true });
    });
  };
  field.addEventListener("compositionstart", begin, { signal });
  return async () => {
    for (let awaited; awaited !== composition; ) await (awaited = composition);
  };
}

export function formattedText(editor: RichText, signal: AbortSignal): ShownText {
  return {
    composed: followComposition(editor.getRoot(), signal),
    append: (html) => editor.appendHtml(html),
    aroundCursor() {
      const [before = "", ...after] = plainText(editor.htmlWithCursor(CURSOR)).split(CURSOR);
      return { before, after: after.join("") };
    },
  };
}

export function plainTextOf(field: HTMLTextAreaElement, signal: AbortSignal): ShownText {
  return {
    composed: followComposition(field, signal),
    append(text) {
      const { selectionStart, selectionEnd, selectionDirection, scrollTop } = field;
      field.value += text;
      field.setSelectionRange(selectionStart, selectionEnd, selectionDirection);
      field.scrollTop = scrollTop;
      return field.value;
    },
  };
}
