// Rewrites sanitized nodes so that Squire keeps their meaning. It drops elements that it does not know, and white space.

import { backdropOf, textColorOf, withFixedSpaces } from "../safe";
import { element, emptyLine } from "./markup";

/** Further line breaks in preformatted text stay characters, because each would be an element. */
const LINE_BREAKS = 2000;
const FONT_PIXELS = [10, 13, 16, 18, 24, 32, 48];
const BLOCKS = "div, p, h1, h2, h3, h4, h5, h6, li, pre, table, ul, ol, blockquote";

/** The tag and the style that take the place of an element. */
const SUBSTITUTES: Record<string, [string, string]> = {
  font: ["span", ""],
  mark: ["span", "background-color: yellow"],
  big: ["span", "font-size: larger"],
  tt: ["span", "font-family: monospace"],
  center: ["div", ""],
  details: ["div", ""],
  summary: ["div", ""],
};

export function fitForSquire(fragment: DocumentFragment): void {
  for (const old of fragment.querySelectorAll<HTMLElement>(Object.keys(SUBSTITUTES).join())) substitute(old);
  // Google Docs puts a `b` that is not bold around everything.
  for (const bold of fragment.querySelectorAll<HTMLElement>("b[style]")) {
    if (/^(normal|400)$/.test(bold.style.fontWeight)) replace(bold, bold.style.length > 1 ? element("span", []) : undefined);
  }
  keepSpaces(fragment, false, { breaks: LINE_BREAKS });
}

/** Moves an element's children, style and direction to another, or its children to its parent. */
function replace(old: HTMLElement, fresh: HTMLElement | undefined): void {
  const target = fresh ?? document.createDocumentFragment();
  if (fresh && old.style.length > 0) fresh.style.cssText += old.style.cssText;
  if (fresh && old.dir) fresh.dir = old.dir;
  while (old.firstChild) target.append(old.firstChild);
  old.replaceWith(target);
}

function substitute(old: HTMLElement): void {
  const [tag, style] = SUBSTITUTES[old.localName] ?? ["span", ""];
  const fresh = element(tag, []);
  if (style) fresh.style.cssText = style;
  if (old.localName === "center") fresh.setAttribute("align", "center");
  if (old.localName === "font") {
    const [, sign, digits] = /^\s*([+-]?)(\d+)/.exec(old.getAttribute("size") ?? "") ?? [];
    const size = Math.min(Math.max(sign ? 3 + Number(`${sign}${digits ?? ""}`) : Number(digits), 1), FONT_PIXELS.length);
    if (digits) fresh.style.fontSize = `${String(FONT_PIXELS[size - 1])}px`;
    fresh.style.fontFamily = old.getAttribute("face") ?? "";
    fresh.style.color = (old.getAttribute("color") ?? "").replace(/^[0-9a-f]{6}$/i, "#$&");
  }
  replace(old, fresh);
}

/** Writes out the white space that CSS preserves. Outlook ignores `white-space`, too. */
function keepSpaces(parent: ParentNode, isPreserved: boolean, budget: { breaks: number }): void {
  for (const child of Array.from(parent.childNodes)) {
    if (child instanceof HTMLElement && child.localName !== "pre") {
      const { whiteSpace } = child.style;
      keepSpaces(child, whiteSpace ? /^(pre|pre-wrap|break-spaces)$/.test(whiteSpace) : isPreserved, budget);
    }
    if (!isPreserved || !(child instanceof Text)) continue;
    const lines = withFixedSpaces(child.data).replaceAll("\n ", "\n\u00a0").split("\n");
    budget.breaks -= lines.length - 1;
    if (lines.length === 1 || budget.breaks >= 0) child.replaceWith(...lines.flatMap((line, at) => (at > 0 ? [element("br", []), line] : [line])));
  }
}

/**
 * Prepares a paste for the line with the cursor. Squire joins the first pasted line to it without the format of that line's
 * blocks, and what the user types next continues the last one.
 */
export function fitEnds(fragment: DocumentFragment, isLineEmpty: boolean): void {
  const first = blocksAt(fragment, "firstChild");
  const last = blocksAt(fragment, "lastChild");
  const line = first.at(-1);
  const isSetOff = (block: HTMLElement) => backdropOf(block) !== undefined || block.matches("table, pre");
  const isOneLine = line === last.at(-1);
  if (last.some(isSetOff) && (isLineEmpty || !isOneLine || last.some((block) => block.matches("table, pre")))) fragment.append(emptyLine());
  if (!line || isLineEmpty || first.some((block) => block.matches("table, pre"))) return;
  if (!isOneLine && first.some((block) => isSetOff(block) || block.matches("li, blockquote, h1, h2, h3, h4, h5, h6, [dir=rtl]"))) return fragment.prepend(emptyLine());
  const span = element("span", []);
  for (const block of first) {
    if (textColorOf(block)) span.style.color = block.style.color;
    if (backdropOf(block)) span.style.backgroundColor = block.style.backgroundColor;
  }
  if (span.style.length === 0) return;
  while (line.firstChild) span.append(line.firstChild);
  line.append(span);
}

/** Returns the blocks around the first or the last line, from the outside in. */
function blocksAt(fragment: DocumentFragment, end: "firstChild" | "lastChild"): HTMLElement[] {
  const blocks: HTMLElement[] = [];
  for (let node = fragment[end]; node instanceof HTMLElement && (node.matches(BLOCKS) || node.querySelector(BLOCKS)); node = node[end]) blocks.push(node);
  return blocks;
}
