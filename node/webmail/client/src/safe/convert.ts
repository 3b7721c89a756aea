// Converts between HTML and plain text.

import { parseInert, takeBody, takeSheets } from "./purify";
import { findLinks, parseBlocks } from "./text";
import { linkTarget } from "./urls";

const PARAGRAPH = /^(p|h[1-6])$/;
const BLOCK = /^(div|p|h[1-6]|ul|ol|li|dl|dt|dd|table|tr|pre|center|address|section|article|header|footer|hr)$/;

/** Returns plain text as nodes for the editor: a `div` for each line, within a `blockquote` for each level. */
export function textToFragment(text: string): DocumentFragment {
  const fragment = document.createDocumentFragment();
  const open: ParentNode[] = [fragment];
  for (const { level, lines } of parseBlocks(text)) {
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

function lineElement(line: string): HTMLElement {
  const element = document.createElement("div");
  if (line === "") element.append(document.createElement("br"));
  for (const { text, target } of findLinks(line.replace(/^ | (?= )/g, "\u00a0"))) {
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
  if (node instanceof Text) writeText(node.data, lines, keepsSpace);
  if (!(node instanceof HTMLElement) || node.hidden || node.style.display === "none") return;
  const name = node.localName;
  const keeps = keepsSpace || name === "pre" || /^pre(-wrap)?$/.test(node.style.whiteSpace);
  if (name === "br") lines.break();
  else if (name === "img") lines.add(node.getAttribute("alt") ? `[${node.getAttribute("alt") ?? ""}]` : "");
  else if (name === "blockquote" || name === "li") writeIndented(node, lines, keeps);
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
  if (/^t[dh]$/.test(name) && lines.current !== "") lines.current = `${lines.current.trimEnd()}\t`;
  for (const child of element.childNodes) write(child, lines, keepsSpace);
  const target = name === "a" ? linkTarget(element.getAttribute("href") ?? "") : null;
  const shown = target === null ? "" : element.textContent.trim();
  if (target !== null && shown !== "" && !target.includes(shown)) lines.add(` <${target}>`);
  delimit();
}

function writeIndented(element: HTMLElement, lines: Lines, keepsSpace: boolean): void {
  lines.close();
  const list = element.parentElement;
  const isNumbered = element.localName === "li" && list?.localName === "ol";
  if (isNumbered) lines.items.set(list, (lines.items.get(list) ?? 0) + 1);
  const bullet = isNumbered ? `${String(lines.items.get(list))}. ` : "- ";
  for (const [index, line] of linesOf(element, keepsSpace).entries()) {
    if (element.localName === "li") lines.done.push((index === 0 ? bullet : " ".repeat(bullet.length)) + line);
    else lines.done.push(line === "" || line.startsWith(">") ? `>${line}` : `> ${line}`);
  }
}
