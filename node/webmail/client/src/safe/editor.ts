// Sanitizes HTML on its way into the editor, which is part of the page, and on its way out.

import { filterDeclarations, isPlainSelector, parseSheets } from "./css";
import { dropHidden } from "./hidden";
import { selectorSteps } from "./limits";
import { parseInert, purify, restoreLinks, takeBody, takeSheets } from "./purify";
import { makeReadable, markComputed } from "./readable";
import { convertWordLists, withVmlImages } from "./word";

/** Limits the rules that search the whole document. */
const SEARCHING_RULES = 300;
const INLINED_CHARACTERS = 2 << 20;

/** What foreign HTML has, and the editor's nodes have not. */
export interface Losses {
  images: number;
  /** Links that came without a target. WebKit removes most kinds, except those to the web, from a paste. */
  links: number;
  /** Videos, frames, formulas and the fields of forms. */
  objects: number;
  /** Whether it was too complex to keep its formatting. */
  formatting: boolean;
}

/** Returns nodes that may be put into the page: for signatures and drafts. */
export function sanitizeForEditor(html: string): DocumentFragment {
  return sanitize(parseInert(html).root).fragment;
}

/**
 * Like `sanitizeForEditor`, for HTML of other programs. Its text becomes readable on white, or is dropped if it is hidden.
 * `keepsHidden` is for a draft, which has no other copy.
 */
export function importHtml(html: string, origin: "paste" | "message", keepsHidden?: boolean): { fragment: DocumentFragment; losses: Losses } {
  const given = withVmlImages(html).replace(/<input\b[^<>]*>/gi, checkboxText);
  const { root, isFlattened } = parseInert(given);
  if (origin === "paste") markComputed(root);
  convertWordLists(root);
  const backgrounds = new Set(root.querySelectorAll('[background]:not([background=""]), [style*="background" i][style*="url(" i]'));
  const bare = origin === "paste" ? Array.from(root.querySelectorAll("a:not([href], [data-link], [name], [id])")) : [];
  const links = bare.filter(({ textContent }) => textContent.trim() !== "").length;
  const { fragment, isWhole } = sanitize(root, backgrounds);
  if (!keepsHidden) dropHidden(fragment);
  makeReadable(fragment, origin);
  const tags = given.replace(/<!--[^]*?(-->|$)/g, "");
  const count = (pattern: RegExp) => tags.match(pattern)?.length ?? 0;
  const images = backgrounds.size + count(/<svg[\s>]/gi) + (isFlattened ? count(/<img\s/gi) : 0);
  const objects = count(/<(video|audio|iframe|object|embed|canvas|math|select|textarea|input)[\s>]/gi);
  return { fragment, losses: { images, links, objects, formatting: isFlattened || !isWhole } };
}

/** Returns a character for a checkbox, nothing for a hidden field, and any other tag as it is. */
function checkboxText(tag: string): string {
  if (/\stype=["']?hidden/i.test(tag)) return "";
  return /\stype=["']?checkbox/i.test(tag) ? (/\schecked\b/i.test(tag) ? "☑" : "☐") : tag;
}

/** Adds to `backgrounds` the elements that lose an image of the style sheet. */
function sanitize(root: Element, backgrounds?: Set<Element>): { fragment: DocumentFragment; isWhole: boolean } {
  let isCut = false;
  const rules = parseSheets(takeSheets(root), selectorSteps(root), () => (isCut = true));
  const isWhole = inlineRules(root, rules, backgrounds) && !isCut;
  showAgain(root, rules);
  const body = takeBody(root);
  // The reader shows a body that hides itself.
  body.style.removeProperty("display");
  const holder = root.ownerDocument.createDocumentFragment();
  // Light text needs the background for which it was written.
  if (body.style.backgroundColor || body.style.color || body.dir === "rtl" || body.style.direction === "rtl") holder.append(body);
  else while (body.firstChild) holder.append(body.firstChild);
  return { fragment: document.importNode(purify(holder, { place: "page" }), true), isWhole };
}

/** Returns the sanitized HTML of the editor's content, in which images and links name their sources and targets again. */
export function serializeForSending(root: Element | DocumentFragment): string {
  const inert = document.implementation.createHTMLDocument("");
  const holder = inert.createDocumentFragment();
  for (const child of root.childNodes) holder.append(inert.importNode(child, true));
  inert.body.append(purify(holder, { place: "page" }));
  restoreLinks(inert.body);
  for (const image of inert.body.querySelectorAll("img")) {
    const source = image.getAttribute("data-source");
    image.removeAttribute("data-source");
    if (source !== null) image.setAttribute("src", source);
    else if (image.getAttribute("src")?.startsWith("blob:")) image.removeAttribute("src");
  }
  return inert.body.innerHTML;
}

/**
 * Copies the declarations of plain rules into `style` attributes, because a style sheet would apply to the page. Returns
 * false if that has reached a limit.
 */
export function inlineRules(root: Element, rules: CSSRule[], backgrounds?: Set<Element>): boolean {
  const plain = rules.filter((rule) => rule instanceof CSSStyleRule);
  if (plain.length === 0) return true;
  const classes = elementsByClass(root);
  const added = new Map<Element, string>();
  let searches = SEARCHING_RULES;
  let left = INLINED_CHARACTERS;
  for (const rule of plain.sort((one, other) => specificity(one) - specificity(other))) {
    const hasImage = rule.style.backgroundImage.includes("url(");
    const declarations = filterDeclarations(rule.style);
    if ((declarations === "" && !hasImage) || !isPlainSelector(rule.selectorText) || left < 0) continue;
    // Excel has a class for each format of a cell, and Word has many that no element uses.
    const names = rule.selectorText.split(",").map((selector) => /^\s*\w*\.([\w-]+)$/.exec(selector)?.[1]);
    const isUnused = names.every((name) => name !== undefined && !classes.has(name.toLowerCase()));
    const ofClass = /^\.[\w-]+$/.test(rule.selectorText) ? classes.get(rule.selectorText.slice(1).toLowerCase()) : undefined;
    if (isUnused || (!ofClass && (searches -= 1) < 0)) continue;
    for (const element of ofClass ?? matching(root, rule.selectorText)) {
      if (hasImage) backgrounds?.add(element);
      // A rule that has only had an image takes time too.
      left -= declarations.length || 1;
      if (left >= 0) added.set(element, (added.get(element) ?? "") + declarations);
    }
  }
  for (const [element, text] of added) element.setAttribute("style", text + (element.getAttribute("style") ?? ""));
  return searches >= 0 && left >= 0;
}

/** Shows the hidden elements that a media query displays in this window. The reader follows no query for the scheme. */
function showAgain(root: Element, rules: CSSRule[]): void {
  const applied = rules.flatMap((rule) =>
    rule instanceof CSSMediaRule && !rule.media.mediaText.includes("scheme") && matchMedia(rule.media.mediaText).matches ? Array.from(rule.cssRules) : [],
  );
  for (const rule of applied.slice(0, SEARCHING_RULES)) {
    if (!(rule instanceof CSSStyleRule) || !isPlainSelector(rule.selectorText)) continue;
    const { display } = rule.style;
    if (!display || display === "none") continue;
    for (const element of matching(root, rule.selectorText)) {
      if (element instanceof HTMLElement && element.style.display === "none") Object.assign(element.style, { display, overflow: "", maxHeight: "" });
    }
  }
}

/** The keys are in lower case, since mail is mostly written for quirks mode. */
function elementsByClass(root: Element): Map<string, Element[]> {
  const classes = new Map<string, Element[]>();
  for (const element of root.querySelectorAll("[class]")) {
    for (const name of element.classList) {
      const elements = classes.get(name.toLowerCase()) ?? [];
      classes.set(name.toLowerCase(), elements);
      elements.push(element);
    }
  }
  return classes;
}

/** Estimates a rule's specificity, well enough for the selectors of mail. */
function specificity({ selectorText }: CSSStyleRule): number {
  const first = selectorText.split(",")[0] ?? "";
  return 100 * first.split("#").length + first.split(/[.[]/).length;
}

function matching(root: Element, selector: string): Iterable<Element> {
  try {
    return root.querySelectorAll(selector);
  } catch {
    // A style sheet knows selectors that a search refuses, such as those with a namespace.
    return [];
  }
}
