// Sanitizes HTML on its way into the editor, which is part of the page, and on its way out.

import { filterDeclarations, isPlainSelector, parseSheets } from "./css";
import { selectorSteps } from "./limits";
import { parseInert, purify, takeBody, takeSheets } from "./purify";

/** Each rule searches the whole document. */
const INLINED_RULES = 300;
const INLINED_CHARACTERS = 2 << 20;

interface EditorOptions {
  /** Returns a URL of `rasterUrl` for an image's `cid:` or web source, or null to leave the image empty. */
  image?: (source: string) => string | null;
}

/** Returns nodes that may be put into the page: for quotes, pastes, signatures and drafts. */
export function sanitizeForEditor(html: string, options: EditorOptions = {}): DocumentFragment {
  const { root } = parseInert(html);
  inlineRules(root, parseSheets(takeSheets(root), selectorSteps(root)));
  const body = takeBody(root);
  const holder = root.ownerDocument.createDocumentFragment();
  // Light text needs the background for which it was written.
  if (body.style.backgroundColor || body.style.color || body.dir === "rtl") holder.append(body);
  else while (body.firstChild) holder.append(body.firstChild);
  return document.importNode(purify(holder, { place: "page", image: options.image }), true);
}

/** Returns the sanitized HTML of the editor's content, in which images name their sources again. */
export function serializeForSending(root: Element | DocumentFragment): string {
  const inert = document.implementation.createHTMLDocument("");
  const holder = inert.createDocumentFragment();
  for (const child of root.childNodes) holder.append(inert.importNode(child, true));
  inert.body.append(purify(holder, { place: "page" }));
  for (const image of inert.body.querySelectorAll("img")) {
    const source = image.getAttribute("data-source");
    image.removeAttribute("data-source");
    if (source !== null) image.setAttribute("src", source);
    else if (image.getAttribute("src")?.startsWith("blob:")) image.removeAttribute("src");
  }
  return inert.body.innerHTML;
}

/** Copies the declarations of plain rules into `style` attributes, because a style sheet would apply to the page. */
function inlineRules(root: Element, rules: CSSRule[]): void {
  const plain = rules.filter((rule) => rule instanceof CSSStyleRule).slice(0, INLINED_RULES);
  const added = new Map<Element, string>();
  let left = INLINED_CHARACTERS;
  for (const rule of plain.sort((one, other) => specificity(one) - specificity(other))) {
    const declarations = filterDeclarations(rule.style);
    if (declarations === "" || !isPlainSelector(rule.selectorText)) continue;
    for (const element of matching(root, rule.selectorText)) {
      left -= declarations.length;
      if (left >= 0) added.set(element, (added.get(element) ?? "") + declarations);
    }
  }
  for (const [element, text] of added) element.setAttribute("style", text + (element.getAttribute("style") ?? ""));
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
