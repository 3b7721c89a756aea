// Squire, adapted to a page that enforces Trusted Types, and to what users expect of Enter and of lists.

import Squire from "squire-rte";
import { sanitizeForEditor } from "../safe";

/** Squire marks the selection in its undo history with input elements, which the sanitizer removes. */
const BOOKMARK = /<input id="(squire-selection-(?:start|end))" type="hidden">/g;
const BOOKMARK_CLASS = "sterna-bookmark";
/** The handles of a selected image. */
const RESIZER = /<div class="squire-image-resize-container"[^>]*>(?:<div class="squire-resize-handle[^>]*><\/div>)*<\/div>/;

/** The formats that the user can switch on and off at the cursor. */
const SWITCHED_TAGS = ["B", "I", "U", "S"];

export class RichText extends Squire {
  constructor(...args: ConstructorParameters<typeof Squire>) {
    super(...args);
    const typeSpace = this._keyHandlers[" "];
    this.setKeyHandler(" ", (self, event, range) => (this.beginList(range) ? event.preventDefault() : typeSpace?.(self, event, range)));
  }

  /** Makes a list of a line that has only a hyphen, as Squire does for an asterisk. Returns whether it has. */
  private beginList({ collapsed, startContainer: text, startOffset }: Range): boolean {
    if (!collapsed || !(text instanceof Text) || !text.data.slice(0, startOffset).includes("-")) return false;
    const line = text.parentElement?.closest("div, p");
    if (line?.textContent.replaceAll("\u200B", "") !== "-" || text.parentElement?.closest("li, pre")) return false;
    this.insertPlainText(" ", false);
    this._docWasChanged();
    this.saveUndoState();
    const texts = document.createTreeWalker(line, NodeFilter.SHOW_TEXT);
    while (texts.nextNode()) texts.currentNode.nodeValue = "";
    this.makeUnorderedList();
    return true;
  }

  /** Keeps the formats at the cursor. Squire would give the new line those of the last character. */
  override splitBlock(lineBreakOnly: boolean, range = this.getSelection()): Squire {
    if (!range.collapsed) return super.splitBlock(lineBreakOnly, range);
    const before = SWITCHED_TAGS.filter((tag) => this.hasFormat(tag, null, range));
    super.splitBlock(lineBreakOnly, range);
    for (const tag of SWITCHED_TAGS) {
      const isWanted = before.includes(tag);
      if (this.hasFormat(tag) !== isWanted) this.changeFormat(isWanted ? { tag } : null, isWanted ? null : { tag });
    }
    return this;
  }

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
