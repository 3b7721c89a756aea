// Writes what is copied or dragged from the page and from a message's frame. The browser would add the colours of the
// scheme, and name images by URLs that end with their view.

import { brightness, chroma, colorText } from "./colors";
import { withFixedSpaces } from "./convert";
import { sanitizeForEditor } from "./editor";
import { restoreLinks } from "./purify";
import { rasterAt } from "./raster";
import { backdropOf } from "./readable";
import { linkTarget } from "./urls";

/** The images of one copy are encoded up to so many pixels. Only this tab can paste further ones. */
const ENCODED_PIXELS = 16_000_000;
const CONTEXT_CLASS = "sterna-context";
const INHERITED = ["color", "font-family", "font-size", "font-weight", "font-style", "white-space"];
/** Their children mean nothing without them. */
const STRUCTURE = "table, thead, tbody, tfoot, tr, ul, ol, dl";
const INLINE = "a, b, strong, i, em, u, s, strike, del, ins, sub, sup, code, mark, font, span, pre";

interface Copied {
  image: Blob;
  /** Stands for it on the clipboard. */
  url: string;
}

/** The images of the last copy and of the last drag, by their `blob:` URLs. */
const held = { copy: new Map<string, Copied>(), drag: new Map<string, Copied>() };
let latest = held.copy;

/** Returns the original of an image that this tab has put on the clipboard. */
export function copiedImage(url: string): Blob | undefined {
  return [...held.copy.values(), ...held.drag.values()].find((one) => one.url === url)?.image;
}

/** Replaces the `blob:` URLs in the HTML that is being copied by ones that other tabs and programs can read. */
export function withCopiedImages(html: string): string {
  return html.replace(/(?<= src=")blob:[^"]*/g, (url) => latest.get(url)?.url ?? url);
}

/** Takes over copying and dragging in a document. `css` is a message's style sheet. Returns how to stop. */
export function watchCopies(target: Document, css?: string): () => void {
  const write = (event: ClipboardEvent | DragEvent) => {
    const data = "clipboardData" in event ? event.clipboardData : event.dataTransfer;
    const isDrag = event.type === "dragstart";
    const range = rangeOf(target, event);
    if (!data || !range || (isDrag && !data.types.includes("text/html"))) return;
    holdImages(range, isDrag ? held.drag : held.copy);
    const editor = elementOf(range.commonAncestorContainer)?.closest("[contenteditable=true]");
    // The editor writes the clipboard itself.
    if (editor && !isDrag) return;
    const nodes = editor ? authored(range, editor, "") : css === undefined ? shown(range) : authored(range, target.body, css);
    data.setData("text/html", withCopiedImages(portableHtml(nodes)));
    if (isDrag) return;
    data.setData("text/plain", (target.getSelection()?.toString() ?? "").replaceAll("\u00a0", " "));
    event.preventDefault();
  };
  const stop = new AbortController();
  for (const type of ["copy", "cut", "dragstart"] as const) target.addEventListener(type, write, { capture: true, signal: stop.signal });
  return () => stop.abort();
}

/** Returns HTML in which links and remote images have their own URLs. */
function portableHtml(nodes: DocumentFragment): string {
  const { body } = document.implementation.createHTMLDocument("");
  body.append(nodes);
  restoreLinks(body);
  for (const image of body.querySelectorAll<HTMLElement>("img[data-source^=http]")) image.setAttribute("src", image.dataset.source ?? "");
  return body.innerHTML;
}

/** Nodes of a frame are no instances of this window's classes. */
function isElement(node: Node): node is Element {
  return node.nodeType === Node.ELEMENT_NODE;
}

function elementOf(node: Node): Element | null {
  return isElement(node) ? node : node.parentElement;
}

/** Returns the selection, or the link or image that is dragged. A field's text is left to the browser. */
function rangeOf(target: Document, event: Event): Range | undefined {
  const selection = target.getSelection();
  const selected = selection && !selection.isCollapsed ? selection.getRangeAt(0).cloneRange() : undefined;
  const path = event.composedPath();
  if (Array.from(target.querySelectorAll("input, textarea")).some((field) => path.includes(field))) return undefined;
  const dragged = event.type === "dragstart" ? Array.from(target.querySelectorAll("a, img")).find((one) => one === event.target) : undefined;
  if (!dragged || selected?.intersectsNode(dragged)) {
    // Firefox has a range for each selected cell.
    const last = selected && selection?.getRangeAt(selection.rangeCount - 1);
    if (last) selected.setEnd(last.endContainer, last.endOffset);
    return selected;
  }
  const range = target.createRange();
  range.selectNode(dragged);
  return range;
}

function holdImages(range: Range, images: Map<string, Copied>): void {
  latest = images;
  images.clear();
  let pixels = 0;
  for (const element of elementOf(range.commonAncestorContainer)?.querySelectorAll("img") ?? []) {
    const { src, naturalWidth: width, naturalHeight: height } = element;
    const image = rasterAt(src);
    if (!image || images.has(src) || !range.intersectsNode(element)) continue;
    pixels += width * height;
    // The clipboard is written before the event ends, and only a canvas encodes an image without waiting.
    const canvas = width > 0 && pixels <= ENCODED_PIXELS ? Object.assign(document.createElement("canvas"), { width, height }) : undefined;
    canvas?.getContext("2d")?.drawImage(element, 0, 0);
    images.set(src, { image, url: canvas?.toDataURL(image.type === "image/jpeg" ? image.type : "image/png") ?? src });
  }
}

/** Returns a part of a message as its author has written it, with the format that it inherits from within `root`. */
function authored(range: Range, root: Element, css: string): DocumentFragment {
  const inert = document.implementation.createHTMLDocument("");
  let nodes: Node = inert.importNode(range.cloneContents(), true);
  let isNeeded = elementOf(range.commonAncestorContainer)?.matches(STRUCTURE) ?? false;
  // The ancestors are copied for the selectors of the style sheet.
  for (let above = elementOf(range.commonAncestorContainer); above && root.contains(above); above = above.parentElement) {
    const copy = above === root ? inert.body : inert.importNode(above, false);
    if (above === root && root.localName === "body") for (const { name, value } of root.attributes) copy.setAttribute(name, value);
    if (!isNeeded && !above.matches(INLINE)) copy.classList.add(CONTEXT_CLASS);
    if (above.matches("table, ul, ol, dl")) isNeeded = false;
    copy.append(nodes);
    nodes = copy;
  }
  if (!inert.body.hasChildNodes()) inert.body.append(nodes);
  for (const folded of inert.querySelectorAll("[data-folded]")) folded.remove();
  inert.head.append(Object.assign(inert.createElement("style"), { textContent: css }));
  const fragment = sanitizeForEditor(inert.documentElement.outerHTML);
  for (const context of fragment.querySelectorAll<HTMLElement>(`.${CONTEXT_CLASS}`)) reduce(context);
  return fragment;
}

/** Replaces an ancestor of the selection by what its content inherits. */
function reduce(context: HTMLElement): void {
  const hasBlocks = context.querySelector(`:is(div, p, table, ul, ol, blockquote, pre, h1, h2, h3, h4, h5, h6):not(.${CONTEXT_CLASS})`) !== null;
  const kept = document.createElement(hasBlocks ? "div" : "span");
  // Only the innermost background shows, and white or pale grey is the message's paper.
  const isCovered = Array.from(context.querySelectorAll<HTMLElement>(`.${CONTEXT_CLASS}`)).some(backdropOf);
  const backdrop = isCovered ? undefined : backdropOf(context);
  if (backdrop && (brightness(backdrop) < 0.9 || chroma(backdrop) > 12)) kept.style.backgroundColor = colorText(backdrop);
  for (const name of INHERITED) {
    const value = context.style.getPropertyValue(name);
    if (value) kept.style.setProperty(name, value);
  }
  if (hasBlocks && /^(ltr|rtl)$/.test(context.dir)) kept.dir = context.dir;
  const content = document.createDocumentFragment();
  while (context.firstChild) content.append(context.firstChild);
  const isBare = kept.style.length === 0 && !kept.dir;
  if (!isBare) kept.append(content);
  context.replaceWith(isBare ? content : kept);
}

/** Returns a part of the page as its lines, quotes, links and images, without any style. */
function shown(range: Range): DocumentFragment {
  const copy = (node: Node, into: ParentNode, keepsLines: boolean): void => {
    if (!range.intersectsNode(node)) return;
    if (node instanceof Text) {
      const text = node.data.slice(node === range.startContainer ? range.startOffset : 0, node === range.endContainer ? range.endOffset : undefined);
      for (const [at, line] of (keepsLines ? withFixedSpaces(text).split("\n") : [text]).entries()) {
        if (at > 0) into.append(document.createElement("br"));
        into.append(line);
      }
    }
    if (!(node instanceof HTMLElement)) return;
    const { display, whiteSpace, userSelect } = getComputedStyle(node);
    if (display === "none" || userSelect === "none") return;
    const href = node instanceof HTMLAnchorElement ? linkTarget(node.getAttribute("href") ?? "") : null;
    const isKept = href !== null || node.matches("blockquote, br, img, table, tbody, tr, td, th");
    const isAround = node.contains(range.commonAncestorContainer) && href === null && !node.matches(STRUCTURE);
    const element = isAround || (!isKept && /^(inline|contents)/.test(display)) ? undefined : document.createElement(isKept ? node.localName : "div");
    if (href !== null) element?.setAttribute("href", href);
    if (node instanceof HTMLImageElement && !rasterAt(node.src)) return;
    if (node instanceof HTMLImageElement) element?.setAttribute("src", node.src);
    for (const child of node.childNodes) copy(child, element ?? into, whiteSpace.startsWith("pre"));
    if (element && (isKept || element.hasChildNodes())) into.append(element);
  };
  const fragment = document.createDocumentFragment();
  const common = elementOf(range.commonAncestorContainer);
  copy(common?.closest("a") ?? (common?.matches(STRUCTURE) ? common.closest("table") : null) ?? common ?? document.body, fragment, false);
  return fragment;
}
