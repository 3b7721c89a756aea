// The two passes of DOMPurify: one parses foreign HTML in a document that loads and runs nothing, and one is the last
// step before nodes reach a live document.

import DOMPurify, { type Config } from "dompurify";
import { filterDeclarations, type StyleHooks } from "./css";
import { fitForParser, flatten, isTooComplex } from "./limits";
import { replaceSymbols } from "./notation";
import { isLocalImage } from "./raster";
import { imageSource, inertTarget, linkTarget, resolve } from "./urls";
import { resolveVariables } from "./variables";

const TAGS = `a abbr address article aside b bdi bdo big blockquote br caption center cite code col colgroup dd del
  details dfn div dl dt em figcaption figure font footer h1 h2 h3 h4 h5 h6 header hr i img ins kbd li mark ol p pre q
  rp rt ruby s samp section small span strike strong sub summary sup table tbody td tfoot th thead time tr tt u ul var
  wbr`.split(/\s+/);
const ATTRIBUTES = `align alt bgcolor border cellpadding cellspacing class clear color colspan dir face height hidden
  href hspace lang noshade nowrap open reversed role rowspan scope size span src start style title type valign value
  vspace width data-source data-link`.split(/\s+/);
/** Other elements that are not allowed leave their content. */
const WITHOUT_CONTENT = `script style title template svg math iframe noframes noembed select textarea datalist`.split(" ");

/** What a reader would miss of a message. */
export type Omission = "form" | "media" | "drawing" | "formula" | "page" | "image" | "style" | "text";

const OMISSIONS: [Omission, string][] = [
  ["form", "input:not([type=hidden i]), select, textarea, form button"],
  ["media", "video, audio"],
  ["drawing", "svg"],
  ["formula", "math"],
  ["page", "iframe, frameset, object, embed"],
];

export interface Parsed {
  root: Element;
  /** Whether the HTML was too complex, so that only its text is left. */
  isFlattened: boolean;
  omissions: Omission[];
  /** What relative URLs in style sheets refer to. Those in attributes are resolved. */
  base: string | undefined;
}

const SHARED: Config = {
  ALLOW_DATA_ATTR: false,
  ALLOW_ARIA_ATTR: false,
  FORBID_CONTENTS: WITHOUT_CONTENT,
  // DOMPurify tests nearly every value against this. `restrict` decides on the URLs.
  ALLOWED_URI_REGEXP: /^(?!(javascript|vbscript):)/i,
};

/** Returns the empty text in the form that Trusted Types require. */
export function emptyMarkup(): unknown {
  return DOMPurify.sanitize("", { RETURN_TRUSTED_TYPE: true });
}

/**
 * Parses HTML, and returns its root element in an inert document. It is not yet fit for a live one. Of HTML that is too
 * complex, only the text is left.
 */
export function parseInert(html: string): Parsed {
  const fit = fitForParser(html);
  const parsed = fit === null ? null : parseWithinLimits(fit);
  if (!parsed) return { root: parse(flatten(html)), isFlattened: true, omissions: [], base: undefined };
  if (parsed.base !== undefined) resolveUrls(parsed.root, parsed.base);
  if (/var\(/i.test(html)) resolveVariables(parsed.root);
  if (/symbol|wingdings/i.test(html)) replaceSymbols(parsed.root);
  return parsed;
}

function parseWithinLimits(html: string): Parsed | null {
  let found: Pick<Parsed, "omissions" | "base"> | undefined;
  // The first node is the root, so DOMPurify has not yet spent time on the others.
  DOMPurify.addHook("beforeSanitizeElements", (root) => {
    DOMPurify.removeHook("beforeSanitizeElements");
    if (isTooComplex(root, html.length)) root.textContent = "";
    else if (root instanceof Element) found = survey(root);
  });
  const root = parse(html);
  return found ? { root, isFlattened: false, ...found } : null;
}

/** Reads what the first pass is about to remove. */
function survey(root: Element): Pick<Parsed, "omissions" | "base"> {
  const isShown = (element: Element) => !element.hasAttribute("hidden") && !/display: *none/i.test(element.getAttribute("style") ?? "");
  const omissions = OMISSIONS.flatMap(([kind, selector]) => (Array.from(root.querySelectorAll(selector)).some(isShown) ? kind : []));
  return { omissions, base: root.querySelector("base[href]")?.getAttribute("href") ?? undefined };
}

function resolveUrls(root: Element, base: string): void {
  for (const name of ["href", "src", "background"]) {
    for (const element of root.querySelectorAll(`[${name}]`)) element.setAttribute(name, resolve(element.getAttribute(name) ?? "", base));
  }
}

function parse(html: string): Element {
  const root = DOMPurify.sanitize(html || "<body>", {
    ...SHARED,
    ALLOWED_TAGS: [...TAGS, "style"],
    ALLOWED_ATTR: [...ATTRIBUTES, "id", "name", "background", "text", "link"],
    WHOLE_DOCUMENT: true,
    RETURN_DOM: true,
    // This would drop style sheets within comment marks, as Outlook writes them. The last pass has it.
    SAFE_FOR_XML: false,
  });
  return root instanceof Element ? root : document.implementation.createHTMLDocument("").documentElement;
}

export interface Destination {
  /** The page has ids and classes of its own, which foreign nodes must not take. */
  place: "frame" | "page";
  styles?: StyleHooks;
  /** Returns the URL that an image with this source shows at once. */
  image?: ((source: string) => string | null) | undefined;
}

/** Returns a sanitized copy of the nodes. Nothing in it names a URL that the browser would request. */
export function purify(nodes: Node, destination: Destination): DocumentFragment {
  const styles = new Map<string, string>();
  DOMPurify.addHook("afterSanitizeAttributes", (element) => {
    if (element instanceof HTMLElement) restrict(element, destination, styles);
  });
  try {
    const clean = DOMPurify.sanitize(nodes, {
      ...SHARED,
      ALLOWED_TAGS: TAGS,
      ALLOWED_ATTR: destination.place === "frame" ? [...ATTRIBUTES, "id"] : ATTRIBUTES,
      RETURN_DOM_FRAGMENT: true,
    });
    return clean ?? document.createDocumentFragment();
  } finally {
    DOMPurify.removeHook("afterSanitizeAttributes");
  }
}

function setOrRemove(element: Element, name: string, value: string | null | undefined): void {
  if (value) element.setAttribute(name, value);
  else element.removeAttribute(name);
}

/** Restricts the values of the attributes that DOMPurify has left. `styles` caches filtered `style` attributes. */
function restrict(element: HTMLElement, destination: Destination, styles: Map<string, string>): void {
  if (!element.hasAttributes()) return;
  const style = element.getAttribute("style");
  if (style !== null) {
    const filtered = styles.get(style) ?? filterDeclarations(element.style, destination.styles);
    styles.set(style, filtered);
    setOrRemove(element, "style", filtered);
  }
  if (element.getAttribute("role") !== "presentation") element.removeAttribute("role");
  if (destination.place === "page") {
    const own = Array.from(element.classList).filter((name) => name.startsWith("sterna-"));
    setOrRemove(element, "class", own.join(" "));
  }
  // Within a link, a title would take the place of the one that names its target.
  if (element.hasAttribute("title") && element.closest("a")) element.removeAttribute("title");
  restrictLink(element, destination);
  restrictImage(element, destination);
}

/** A target that must not be opened moves to `data-link`, where no browser follows it. */
function restrictLink(element: HTMLElement, { place }: Destination): void {
  const href = element.getAttribute("href");
  const kept = element.getAttribute("data-link") ?? "";
  // A sender can write `data-link` too, and no check for phishing reads it. So it never becomes a link that opens.
  const given = element.localName === "a" ? (href ?? (linkTarget(kept) === null ? kept : "")) : "";
  const isAnchor = place === "frame" && given.startsWith("#");
  const target = isAnchor ? given : linkTarget(given);
  const inert = target === null ? inertTarget(given) : null;
  setOrRemove(element, "href", target);
  setOrRemove(element, "data-link", inert);
  if (place === "frame" && inert !== null) element.setAttribute("title", inert);
  if (target === null || isAnchor) return;
  element.setAttribute("target", "_blank");
  element.setAttribute("rel", "noopener noreferrer");
  if (place === "frame") element.setAttribute("title", target);
}

/** Returns where a link leads, also if the webmail does not open it. */
export function targetOfLink(link: Element): string | null {
  const given = link.getAttribute("href") ?? link.getAttribute("data-link") ?? "";
  return linkTarget(given) ?? inertTarget(given);
}

/** Gives the links that the webmail does not open their targets back. Only for purified nodes of an inert document. */
export function restoreLinks(root: ParentNode): void {
  for (const link of root.querySelectorAll("a[data-link]")) {
    setOrRemove(link, "href", targetOfLink(link));
    link.removeAttribute("data-link");
  }
}

function restrictImage(element: HTMLElement, { image }: Destination): void {
  const isImage = element.localName === "img";
  const given = (isImage && element.getAttribute("src")) || "";
  const source = isImage ? imageSource(element.getAttribute("data-source") ?? given) : null;
  const shown = isLocalImage(given) ? given : source && image?.(source);
  setOrRemove(element, "data-source", source);
  setOrRemove(element, "src", shown && isLocalImage(shown) ? shown : null);
}

/** Removes the style sheets from a parsed document, and returns their text. */
export function takeSheets(root: Element): string[] {
  return Array.from(root.querySelectorAll("style"), (sheet) => {
    sheet.remove();
    return sheet.textContent.replace(/<!--|-->/g, " ");
  });
}

/** Moves the children of the body into a `div` that has the body's colours and style. */
export function takeBody(root: Element): HTMLElement {
  const box = root.ownerDocument.createElement("div");
  const body = root.querySelector("body");
  if (!body) return box;
  for (const name of ["style", "class", "id", "dir", "lang", "background"]) {
    setOrRemove(box, name, body.getAttribute(name));
  }
  // The root element is left behind.
  const direction = root instanceof HTMLElement ? root.style.direction || root.dir : "";
  if (!box.dir && /^(ltr|rtl)$/.test(direction)) box.dir = direction;
  if (!box.lang) setOrRemove(box, "lang", root.getAttribute("lang"));
  box.style.backgroundColor ||= legacyColor(body.getAttribute("bgcolor"));
  box.style.color ||= legacyColor(body.getAttribute("text"));
  while (body.firstChild) box.append(body.firstChild);
  return box;
}

/** Returns the colour of an HTML attribute as CSS. */
export function legacyColor(text: string | null): string {
  return (text ?? "").trim().replace(/^[0-9a-f]{6}$/i, "#$&");
}
