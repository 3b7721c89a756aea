// Squire, adapted to a page that enforces Trusted Types.

import Squire from "squire-rte";
import { sanitizeForEditor } from "../safe";

/** Squire marks the selection in its undo history with input elements, which the sanitizer removes. */
const BOOKMARK = /<input id="(squire-selection-(?:start|end))" type="hidden">/g;
const BOOKMARK_CLASS = "sterna-bookmark";
/** The handles of a selected image. */
const RESIZER = /<div class="squire-image-resize-container"[^>]*>(?:<div class="squire-resize-handle[^>]*><\/div>)*<\/div>/;

export class RichText extends Squire {
  override _getRawHTML(): string {
    return super._getRawHTML().replace(RESIZER, "");
  }

  /** Restores a step of the undo history. Squire would assign it to `innerHTML`. */
  override _setRawHTML(html: string): Squire {
    const fragment = sanitizeForEditor(html.replace(BOOKMARK, `<span class="${BOOKMARK_CLASS}">$1</span>`));
    for (const mark of fragment.querySelectorAll(`.${BOOKMARK_CLASS}`)) {
      const id = mark.textContent === this.startSelectionId ? this.startSelectionId : this.endSelectionId;
      mark.replaceWith(Object.assign(document.createElement("input"), { id, type: "hidden" }));
    }
    this.getRoot().replaceChildren(fragment.hasChildNodes() ? fragment : this.createDefaultBlock());
    this._ignoreChange = true;
    return this;
  }

  /** Returns the HTML without changing the document, which would end the composition of an input method. */
  currentHtml(): string {
    return this._getRawHTML().replace(BOOKMARK, "").replaceAll("\u200B", "");
  }
}
