// Builds and converts the HTML of a draft. All of it passes the sanitizer.

import { htmlToText, sanitizeForEditor, serializeForSending, textToFragment } from "../safe";

export const SIGNATURE_CLASS = "sterna-signature";
export const QUOTE_CLASS = "sterna-quote";
export const FORWARD_CLASS = "sterna-forward";

export function element(tag: string, children: (Node | string)[], className?: string): HTMLElement {
  const node = document.createElement(tag);
  if (className) node.className = className;
  node.append(...children);
  return node;
}

export function emptyLine(): HTMLElement {
  return element("div", [document.createElement("br")]);
}

/** Returns an element whose children are the sanitized HTML. */
export function parse(html: string): HTMLElement {
  return element("div", [sanitizeForEditor(html)]);
}

export function htmlOf(...nodes: Node[]): string {
  return serializeForSending(element("div", nodes));
}

export function textToHtml(text: string): string {
  return htmlOf(textToFragment(text));
}

/** Returns the text of a draft's HTML, with the usual line in front of its signature (RFC 3676 §4.3). */
export function plainText(html: string): string {
  const root = parse(html);
  const mark = "\uE000signature\uE000";
  root.querySelector(`:scope > .${SIGNATURE_CLASS}`)?.prepend(element("div", [mark]));
  return htmlToText(root).replace(mark, "-- ");
}

/** Returns a draft's HTML without quotes and signature. */
export function ownPart(html: string): HTMLElement {
  const root = parse(html);
  for (const node of root.querySelectorAll(`blockquote, .${QUOTE_CLASS}, .${FORWARD_CLASS}, .${SIGNATURE_CLASS}`)) node.remove();
  return root;
}

export function hasFormatting(html: string): boolean {
  return parse(html).querySelector("b, i, u, s, sub, sup, h1, h2, h3, h4, h5, h6, ul, ol, table, img, [style]:not(blockquote)") !== null;
}
