// Reads the lines of an HTML message, and finds the elements that hold its quoted history.

import { chroma, type Color } from "./colors";
import { parseSheets } from "./css";
import { inlineRules } from "./editor";
import { selectorSteps } from "./limits";
import { parseInert, takeBody, takeSheets } from "./purify";
import { essenceOf, findQuoted, type Earlier, type Known, type Line, type Mark } from "./quoted";
import { backdropOf, textColorOf } from "./readable";
import { linesOfBlocks, parseBlocks } from "./text";

const BLOCK = /^(div|p|h[1-6]|ul|ol|li|dl|dt|dd|table|tr|pre|blockquote|center|address|section|article|header|footer|hr)$/;

/** The style sheet of a longer message is not searched for marks. */
const STYLED_CHARACTERS = 100_000;
/** Above the purple that Gmail gives to quotes. */
const MARKING_CHROMA = 85;
const HIGHLIGHT_CHROMA = 20;

/** Returns the marks of an element's text, given those around it. */
function marksOf(element: HTMLElement, around: Mark[]): Mark[] {
  const marks = new Set(around);
  const isAbove = (color: Color | undefined, limit: number) => color !== undefined && chroma(color) > limit;
  if (element.matches('s, strike, del, [style*="line-through"]')) marks.add("struck");
  if (element.localName === "mark" || isAbove(backdropOf(element), HIGHLIGHT_CHROMA)) marks.add("highlighted");
  const color = textColorOf(element);
  // Each program gives links a colour of its own.
  if (isAbove(color, MARKING_CHROMA) && !element.closest("a")) marks.add("coloured");
  else if (color || element.localName === "a") marks.delete("coloured");
  return [...marks];
}

/** A line with the number of its first node among all texts and pictures. */
type PlacedLine = Line & { node: number };

/** Marks are read only in an inert document: in the frame, the colours follow the scheme. */
function readLines(body: Element, readsMarks: boolean): { lines: PlacedLine[]; nodes: Node[] } {
  const lines: PlacedLine[] = [];
  const nodes: Node[] = [];
  let open: PlacedLine | undefined;
  const begin = (isQuoted: boolean) => {
    const line: PlacedLine = { text: "", isQuoted, node: nodes.length };
    lines.push(line);
    return line;
  };
  const close = (isQuoted: boolean) => {
    if (!open) begin(isQuoted);
    open = undefined;
  };
  const read = (node: Node, isQuoted: boolean, isPre: boolean, around: Mark[]) => {
    // The nodes may belong to the frame's window, so `instanceof` would not know them.
    const name = node.nodeName.toLowerCase();
    const text = name === "#text" ? (node.nodeValue ?? "") : "";
    for (const [at, piece] of (isPre ? text.split("\n") : [text]).entries()) {
      if (at > 0) close(isQuoted);
      if (open || piece.trim() !== "") (open ??= begin(isQuoted)).text += piece;
      if (open && piece.trim() !== "") for (const mark of around) (open.marked ??= []).push({ mark, text: piece });
    }
    if (name === "img" || text.trim() !== "") nodes.push(node);
    if (BLOCK.test(name)) open = undefined;
    if (name === "br" || name === "hr") close(isQuoted);
    const marks = readsMarks && node instanceof HTMLElement ? marksOf(node, around) : around;
    for (const child of node.childNodes) read(child, isQuoted || name === "blockquote", isPre || name === "pre", marks);
    if (BLOCK.test(name)) open = undefined;
    // Word writes an empty line as a paragraph with a space.
    if (name === "p" && node.textContent?.trim() === "") close(isQuoted);
  };
  read(body, false, false, []);
  return { lines, nodes };
}

/** Prepares a part of an earlier message for the comparison with quotes. */
export function knownOf(text: string, isHtml: boolean): Known {
  if (!isHtml) return { essence: essenceOf(linesOfBlocks(parseBlocks(text))), pictures: 0 };
  const { root } = parseInert(text);
  const sheets = takeSheets(root);
  // A quote has the rules in its `style` attributes.
  if (text.length < STYLED_CHARACTERS) inlineRules(root, parseSheets(sheets, selectorSteps(root)));
  const body = takeBody(root);
  const { lines } = readLines(body, true);
  return { essence: essenceOf(lines), pictures: body.querySelectorAll("img").length, marked: lines.flatMap(({ marked }) => marked ?? []) };
}

/**
 * Returns the elements of `body`, a live copy of `source`, that hold the history. It puts a text that has no element of
 * its own into one.
 */
export function findHistory(body: HTMLElement, source: HTMLElement, earlier: Earlier): HTMLElement[] {
  const { lines } = readLines(source, true);
  const history = findQuoted(lines, earlier);
  if (!history) return [];
  const { nodes } = readLines(body, false);
  const start = lines[history.start]?.node ?? 0;
  const end = lines[history.end]?.node ?? nodes.length;
  const [before, after] = [nodes[start - 1], nodes[end]];
  // One text of a `pre` has several lines.
  const sharesNode = lines.slice(0, history.start).some(({ node, text }) => node === start && text.trim() !== "");
  // A picture may be the answer.
  const pictures = nodes.slice(start, end).filter(({ nodeName }) => nodeName === "IMG").length;
  if (!before || sharesNode || pictures > history.known.pictures) return [];
  // A `Range` would count a node's siblings for each node.
  let isBetween = false;
  const within = (parent: Node): Node[] =>
    Array.from(parent.childNodes).flatMap((child) => {
      if (child === before || child === after) isBetween = child === before;
      if (child.contains(before) || (after && child.contains(after))) return within(child);
      return isBetween ? [child] : [];
    });
  return within(body).flatMap((node) => elementFor(node, body.ownerDocument));
}

function isElement(node: Node): node is HTMLElement {
  return node.nodeType === Node.ELEMENT_NODE;
}

function elementFor(node: Node, owner: Document): HTMLElement[] {
  if (isElement(node)) return [node];
  if (!node.nodeValue?.trim()) return [];
  const span = owner.createElement("span");
  node.parentNode?.replaceChild(span, node);
  span.append(node);
  return [span];
}
