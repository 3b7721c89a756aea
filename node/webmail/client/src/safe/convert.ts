// Converts between HTML and plain text.

import { withNotation } from "./notation";
import { parseInert, takeBody, takeSheets, targetOfLink } from "./purify";
import { findLinks, parseBlocks } from "./text";

const PARAGRAPH = /^(p|h[1-6])$/;
const BLOCK = /^(div|p|h[1-6]|ul|ol|li|dl|dt|dd|table|tr|pre|center|address|section|article|header|footer|hr|aside|caption|figure|figcaption|details|summary)$/;
/** Deeper quotes get this level. */
const QUOTE_LEVELS = 30;
/** A cell with several lines and more characters than this is a column of a layout. */
const CELL_CHARACTERS = 1000;
const ROMAN = [[1000, "m"], [900, "cm"], [500, "d"], [400, "cd"], [100, "c"], [90, "xc"], [50, "l"], [40, "xl"], [10, "x"], [9, "ix"], [5, "v"], [4, "iv"], [1, "i"]] as const;

/** Returns plain text as nodes for the editor: a `div` for each line, within a `blockquote` for each level. */
export function textToFragment(text: string): DocumentFragment {
  const fragment = document.createDocumentFragment();
  const open: ParentNode[] = [fragment];
  for (const { level, lines } of parseBlocks(text, undefined, QUOTE_LEVELS)) {
    open.splice(level + 1);
    while (open.length <= level) {
      const quote = document.createElement("blockquote");
      quote.setAttribute("type", "cite");
      open.at(-1)?.append(quote);
      open.push(quote);
    }
    for (const line of lines) open.at(-1)?.append(lineElement(line));
  }
  return fragment;
}

/** Returns text in which HTML collapses no tabs and no runs of spaces. */
export function withFixedSpaces(text: string): string {
  return text.replaceAll("\t", "\u00a0".repeat(4)).replace(/ (?= )/g, "\u00a0");
}

function lineElement(line: string): HTMLElement {
  const element = document.createElement("div");
  if (line === "") element.append(document.createElement("br"));
  for (const { text, target } of findLinks(withFixedSpaces(line.replace(/^ /, "\u00a0")))) {
    const link = target === undefined ? undefined : document.createElement("a");
    link?.setAttribute("href", target ?? "");
    link?.append(text);
    element.append(link ?? text);
  }
  return element;
}

/** Returns the text of HTML, with its lines, quotes, lists and the targets of its links. */
export function htmlToText(html: string | Node): string {
  const root = typeof html === "string" ? parsedBody(html) : html;
  return linesOf(root, false).join("\n").replaceAll("\u00a0", " ");
}

function parsedBody(html: string): Node {
  const { root } = parseInert(html);
  takeSheets(root);
  return takeBody(root);
}

/** Collects lines of text. */
class Lines {
  readonly done: string[] = [];
  /** The number of the last item of each numbered list. */
  readonly items = new Map<Element, number>();
  current = "";

  add(text: string): void {
    this.current += this.current === "" || this.current.endsWith(" ") ? text.replace(/^ /, "") : text;
  }

  /** Ends the line, even an empty one. */
  break(): void {
    this.done.push(this.current === "-- " ? this.current : this.current.replace(/[ \t]$/, ""));
    this.current = "";
  }

  /** Ends the line if it has text. */
  close(): void {
    if (this.current !== "") this.break();
  }

  separate(): void {
    this.close();
    if (this.done.at(-1)) this.done.push("");
  }
}

function linesOf(parent: Node, keepsSpace: boolean): string[] {
  const lines = new Lines();
  for (const child of parent.childNodes) write(child, lines, keepsSpace);
  lines.close();
  while (lines.done.at(-1) === "") lines.done.pop();
  return lines.done;
}

function write(node: Node, lines: Lines, keepsSpace: boolean): void {
  if (node instanceof Text) writeText(withNotation(node), lines, keepsSpace);
  if (!(node instanceof HTMLElement) || node.hidden || node.style.display === "none") return;
  const name = node.localName;
  const keeps = keepsSpace || name === "pre" || /^pre(-wrap)?$/.test(node.style.whiteSpace);
  if (name === "br") lines.break();
  else if (name === "img") lines.add(node.getAttribute("alt") ? `[${node.getAttribute("alt") ?? ""}]` : "");
  else if (node instanceof HTMLTableElement) writeTable(node, lines, keeps);
  else if (name === "blockquote" || name === "li" || isListInList(node)) writeIndented(node, lines, keeps);
  else if (name !== "style" && name !== "script") writeElement(node, lines, keeps);
}

function writeText(text: string, lines: Lines, keepsSpace: boolean): void {
  if (!keepsSpace) {
    lines.add(text.replace(/[ \t\r\n]+/g, " "));
    return;
  }
  for (const [index, line] of text.split("\n").entries()) {
    if (index > 0) lines.break();
    lines.current += line;
  }
}

function writeElement(element: HTMLElement, lines: Lines, keepsSpace: boolean): void {
  const name = element.localName;
  const delimit = () => {
    if (PARAGRAPH.test(name)) lines.separate();
    else if (BLOCK.test(name)) lines.close();
  };
  delimit();
  if (name === "hr") lines.add("----------");
  for (const child of element.childNodes) write(child, lines, keepsSpace);
  const target = name === "a" ? targetOfLink(element) : null;
  if (target !== null && needsTarget(element, target)) lines.add(` <${target}>`);
  delimit();
}

/** Returns whether a link shows something, and that is not its target. */
function needsTarget(link: HTMLElement, target: string): boolean {
  const bare = (url: string) => url.replace(/^(https?:\/\/|mailto:|tel:)|\/$/gi, "");
  const shown = link.textContent.trim();
  return shown === "" ? link.querySelector("img") !== null : bare(shown) !== bare(target);
}

/** Squire and Google Docs put a deeper list beside the items. */
function isListInList(element: HTMLElement): boolean {
  return /^[ou]l$/.test(element.localName) && /^[ou]l$/.test(element.parentElement?.localName ?? "");
}

function writeIndented(element: HTMLElement, lines: Lines, keepsSpace: boolean): void {
  lines.close();
  const inner = linesOf(element, keepsSpace);
  if (element.localName === "blockquote") {
    for (const line of inner) lines.done.push(line === "" || line.startsWith(">") ? `>${line}` : `> ${line}`);
    return;
  }
  const bullet = element instanceof HTMLLIElement ? bulletOf(element, lines) : "  ";
  for (const [index, line] of inner.entries()) lines.done.push((index === 0 ? bullet : " ".repeat(bullet.length)) + line);
}

function bulletOf(item: HTMLLIElement, { items }: Lines): string {
  const list = item.parentElement;
  if (!(list instanceof HTMLOListElement)) return "- ";
  const last = items.get(list);
  const first = list.reversed && !list.hasAttribute("start") ? list.childElementCount : list.start;
  const number = item.hasAttribute("value") ? item.value : last === undefined ? first : last + (list.reversed ? -1 : 1);
  items.set(list, number);
  const style = item.style.listStyleType || list.style.listStyleType || list.type;
  const text = numeral(number, /^i$|roman/i.test(style) ? "i" : /^a$|alpha|latin/i.test(style) ? "a" : "1");
  return `${/^[AI]$|^upper/.test(style) ? text.toUpperCase() : text}. `;
}

/** Writes the number of an item in a list of this type. */
export function numeral(number: number, type: string): string {
  if (type === "a" && number >= 1 && number <= 26) return String.fromCharCode(96 + number);
  if (type !== "i" || number < 1 || number >= 4000) return String(number);
  const [value, letters] = ROMAN.find(([value]) => value <= number) ?? [1, "i"];
  return letters + (number > value ? numeral(number - value, type) : "");
}

/** Writes a line for each row, with a tab for each column. The columns of a layout stand below each other. */
function writeTable(table: HTMLTableElement, lines: Lines, keepsSpace: boolean): void {
  lines.close();
  if (table.caption) write(table.caption, lines, keepsSpace);
  const isShown = (element: HTMLElement) => !element.hidden && element.style.display !== "none";
  const rows = Array.from(table.rows).filter(isShown);
  const isLayout = table.getAttribute("role") === "presentation";
  /** For each column, the first row into which no cell above reaches. */
  const freeRows: number[] = [];
  for (const [at, row] of rows.entries()) {
    const columns: string[][] = [];
    for (const cell of Array.from(row.cells).filter(isShown)) {
      while ((freeRows[columns.length] ?? 0) > at) columns.push([]);
      for (let step = 0; step < cell.colSpan; step += 1) {
        freeRows[columns.length] = at + (cell.rowSpan || rows.length);
        columns.push(step === 0 ? linesOf(cell, keepsSpace) : []);
      }
    }
    const filled = columns.filter((cell) => cell.some((line) => line.trim() !== ""));
    const hasFewCells = isLayout || rows.length === 1 || filled.length === 1;
    const isColumn = (cell: string[]) => cell.length > 1 && (hasFewCells || cell.join("").length > CELL_CHARACTERS);
    if (filled.some(isColumn)) for (const line of filled.flat()) lines.done.push(line);
    else if (filled.length > 0) lines.done.push((isLayout ? filled : columns).map(cellText).join("\t"));
  }
}

/** Returns the lines of a cell as one, without the tabs of an inner table. */
function cellText(cell: string[]): string {
  return cell.map((line) => line.replaceAll("\t", " | ").trim()).filter(Boolean).join(" / ");
}
