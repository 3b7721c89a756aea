// Squire, adapted to a page that enforces Trusted Types, and to what users expect of Enter and of lists.

import Squire from "squire-rte";
import { directionOf, firstDirection, sanitizeForEditor, withFixedSpaces } from "../safe";
import { fitEnds } from "./fitting";

/** Squire marks the selection in its undo history with input elements, which the sanitizer removes. */
const BOOKMARK = /<input id="(squire-selection-(?:start|end))" type="hidden">/g;
const BOOKMARK_CLASS = "sterna-bookmark";
/** The handles of a selected image. */
const RESIZER = /<div class="squire-image-resize-container"[^>]*>(?:<div class="squire-resize-handle[^>]*><\/div>)*<\/div>/;

/** The formats that the user can switch on and off at the cursor. */
const SWITCHED_TAGS = ["B", "I", "U", "S"];

/** Squire changes a style only in spans of its own class, which the sanitizer removes. */
const STYLE_CLASSES = { color: "color", "background-color": "highlight", "font-size": "size" } as const;
export type TextStyle = keyof typeof STYLE_CLASSES;

/** These are content, which stays when formatting is cleared. */
const CONTENT = "a, table, caption, thead, tbody, tfoot, tr, td, th";

/** Marks a paragraph that has its direction from its words, not from the user or an original. */
const DERIVED_CLASS = "sterna-direction";

function elementAt(node: Node): Element | null {
  return node instanceof Element ? node : node.parentElement;
}

export class RichText extends Squire {
  /** Whether the HTML that is being read comes from the clipboard. */
  isPasting = false;
  /** Whether the user has set a direction, which new paragraphs then keep. */
  private hasChosenDirection = false;

  constructor(...args: ConstructorParameters<typeof Squire>) {
    super(...args);
    const typeSpace = this._keyHandlers[" "];
    this.setKeyHandler(" ", (self, event, range) => (this.beginList(range) ? event.preventDefault() : typeSpace?.(self, event, range)));
    this.addEventListener("input", () => this.followWords());
    this.addEventListener("willPaste", (event: Event) => {
      const detail: unknown = event instanceof CustomEvent ? event.detail : undefined;
      const fragment = detail instanceof Object && "fragment" in detail ? detail.fragment : undefined;
      const line = this.lineAtCursor();
      if (fragment instanceof DocumentFragment) fitEnds(fragment, !line?.textContent && !line?.querySelector("img"));
    });
  }

  /** Gives the paragraph at the cursor the direction of most of its words, if its first letter has another. */
  private followWords(): void {
    const line = this.lineAtCursor();
    const isDerived = line?.classList.contains(DERIVED_CLASS);
    if (!line || (!isDerived && getComputedStyle(line).unicodeBidi !== "plaintext")) return;
    const wanted = directionOf(line.textContent);
    const direction = wanted === undefined || wanted === firstDirection(line) ? "auto" : wanted;
    if (direction === (line.dir || "auto")) return;
    line.dir = direction;
    line.classList.add(DERIVED_CLASS);
  }

  private lineAtCursor(): HTMLElement | undefined {
    let line: HTMLElement | undefined;
    this.forEachBlock((block) => (line = block), false);
    return line;
  }

  override insertHTML(html: string, isPaste?: boolean): Squire {
    this.isPasting = true;
    try {
      return super.insertHTML(html, isPaste);
    } finally {
      this.isPasting = false;
    }
  }

  /** Keeps tabs and indents, which Squire leaves to collapse. */
  override insertPlainText(text: string, isPaste: boolean): Squire {
    const isKept = !isPaste || this.hasFormat("PRE");
    return super.insertPlainText(isKept ? text : withFixedSpaces(text.replace(/\r\n?/g, "\n")).replaceAll("\n ", "\n\u00a0"), isPaste);
  }

  /** Returns the value that the selected text has, or an empty one. */
  styleAtCursor(property: TextStyle): string {
    const info = this.getFontInfo();
    return { color: info.color, "background-color": info.backgroundColor, "font-size": info.fontSize }[property] ?? "";
  }

  layoutAtCursor(): { alignment: string; direction: string } {
    const line = this.lineAtCursor() ?? this.getRoot();
    const style = getComputedStyle(line);
    const direction = style.unicodeBidi === "plaintext" ? (firstDirection(line) ?? "ltr") : style.direction;
    const start = direction === "rtl" ? "right" : "left";
    return { alignment: style.textAlign === "start" ? start : style.textAlign.replace(/^-\w+-/, ""), direction };
  }

  /** Sets a style of the selected text, or removes it if the value is empty. */
  setStyle(property: TextStyle, value: string): void {
    const range = this.getSelection();
    const name = STYLE_CLASSES[property];
    const spans = Array.from(this.getRoot().querySelectorAll("span")).filter((span) => span.style.getPropertyValue(property) && range.intersectsNode(span));
    this.saveUndoState(range);
    this._saveRangeToBookmark(range);
    for (const span of spans) {
      if (span.style.length > 1) {
        const inner = Object.assign(document.createElement("span"), { className: name });
        inner.style.setProperty(property, span.style.removeProperty(property));
        inner.append(...span.childNodes);
        span.append(inner);
      } else span.className = name;
    }
    this._getRangeAndRemoveBookmark(range);
    const added = value ? { tag: "SPAN", attributes: { class: name, style: `${property}: ${value};` } } : null;
    this.changeFormat(added, { tag: "SPAN", attributes: { class: name } }, range);
  }

  override setTextDirection(direction: string | null): Squire {
    this.hasChosenDirection = direction !== null;
    super.setTextDirection(direction);
    this.forEachBlock((block) => block.classList.remove(DERIVED_CLASS), false);
    const list = elementAt(this.getSelection().startContainer)?.closest("ul, ol");
    if (list && this.getRoot().contains(list)) list.setAttribute("dir", direction ?? "auto");
    return this;
  }

  /** Also clears the alignment, and without a selection the formats of what is typed next. */
  override removeAllFormatting(range = this.getSelection()): Squire {
    if (range.collapsed) {
      for (const property of ["color", "background-color", "font-size"] as const) if (this.styleAtCursor(property)) this.setStyle(property, "");
      for (const tag of SWITCHED_TAGS) if (this.hasFormat(tag)) this.changeFormat(null, { tag });
    } else {
      super.removeAllFormatting(range);
      // Squire leaves the old formats as empty elements, which the next line would continue.
      this.forEachBlock((block) => {
        const empty = Array.from(block.querySelectorAll(["span", ...SWITCHED_TAGS].join())).filter((one) => !one.textContent.replaceAll("\u200B", ""));
        for (const one of empty) one.replaceWith(...one.childNodes);
      }, false);
    }
    return this.lineAtCursor()?.style.textAlign ? this.setTextAlignment("") : this.focus();
  }

  override _removeFormatting(root: DocumentFragment | Element, clean: DocumentFragment | Element): DocumentFragment | Element {
    for (const node of Array.from(root.childNodes)) {
      const holder = document.createDocumentFragment();
      holder.append(node);
      if (node instanceof HTMLElement && node.matches(CONTENT)) {
        const kept = document.importNode(node, false);
        for (const name of ["color", "background", "font", "text-align", "text-decoration"]) kept.style.removeProperty(name);
        kept.removeAttribute("bgcolor");
        clean.append(this._removeFormatting(node, kept));
      } else super._removeFormatting(holder, clean);
    }
    return clean;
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
    // A new paragraph finds its own direction, also after one that was pasted or saved with another.
    const line = this.lineAtCursor();
    if (line?.dir && !this.hasChosenDirection && !line.textContent.replaceAll("\u200B", "")) line.dir = "auto";
    for (const tag of SWITCHED_TAGS) {
      const isWanted = before.includes(tag);
      if (this.hasFormat(tag) !== isWanted) this.changeFormat(isWanted ? { tag } : null, isWanted ? null : { tag });
    }
    return this;
  }

  /** Squire would drop the formats at the cursor when one of the toolbar's menus takes the focus. */
  override _removeZWS(): void {
    if (this._isFocused) super._removeZWS();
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

  /** Adds to the end without moving the cursor, and returns the whole HTML. */
  appendHtml(html: string): string {
    // A second editor gives the nodes the form that this one expects.
    const scratch = new RichText(document.createElement("div"), this._config);
    scratch.setHTML(html);
    const added = scratch.currentHtml();
    scratch.destroy();
    this.modifyDocument(() => this.getRoot().append(...scratch.getRoot().childNodes));
    // Undo must not remove it with the user's typing.
    this._undoStack = this._undoStack.map((step) => step + added);
    // That shows its images, after the draft has taken the new body.
    queueMicrotask(() => this.fireEvent("input"));
    return this.currentHtml();
  }

  /** Returns the HTML with `mark` at the cursor. */
  htmlWithCursor(mark: string): string {
    let html = "";
    this.modifyDocument(() => {
      const node = new Text(mark);
      this.getSelection().cloneRange().insertNode(node);
      html = this.currentHtml();
      node.remove();
    });
    return html;
  }

  /** Returns the HTML without changing the document, which would end the composition of an input method. */
  currentHtml(): string {
    return this._getRawHTML().replace(BOOKMARK, "").replaceAll("\u200B", "");
  }
}
