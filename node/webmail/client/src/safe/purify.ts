// The two passes of DOMPurify: one parses foreign HTML in a document that loads and runs nothing, and one is the last
// step before nodes reach a live document.

import DOMPurify, { type Config } from "dompurify";
import { filterDeclarations, type BackgroundRewriter } from "./css";
import { fitForParser, flatten, isTooComplex } from "./limits";
import { isLocalImage } from "./raster";
import { imageSource, linkTarget } from "./urls";

const TAGS = `a abbr address article aside b bdi bdo big blockquote br caption center cite code col colgroup dd del
  details dfn div dl dt em figcaption figure font footer h1 h2 h3 h4 h5 h6 header hr i img ins kbd li mark ol p pre q
  rp rt ruby s samp section small span strike strong sub summary sup table tbody td tfoot th thead time tr tt u ul var
  wbr`.split(/\s+/);
const ATTRIBUTES = `align alt bgcolor border cellpadding cellspacing class clear color colspan dir face height hidden
  href hspace lang noshade nowrap open reversed role rowspan scope size span src start style title type valign value
  vspace width data-source`.split(/\s+/);
/** Other elements that are not allowed leave their content. */
const WITHOUT_CONTENT = `script style title template svg math iframe noframes noembed select textarea datalist audio
  video`.split(/\s+/);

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
export function parseInert(html: string): { root: Element; isFlattened: boolean } {
  const fit = fitForParser(html);
  const root = fit === null ? null : parseWithinLimits(fit);
  return { root: root ?? parse(flatten(html)), isFlattened: root === null };
}

function parseWithinLimits(html: string): Element | null {
  let refused: Node | undefined;
  // The first node is the root, so DOMPurify has not yet spent time on the others.
  DOMPurify.addHook("beforeSanitizeElements", (root) => {
    DOMPurify.removeHook("beforeSanitizeElements");
    if (!isTooComplex(root, html.length)) return;
    refused = root;
    root.textContent = "";
  });
  const root = parse(html);
  return refused ? null : root;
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
  background?: BackgroundRewriter;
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
    const filtered = styles.get(style) ?? filterDeclarations(element.style, destination.background);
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

function restrictLink(element: HTMLElement, { place }: Destination): void {
  const given = element.getAttribute("href");
  if (given === null) return;
  const isAnchor = place === "frame" && /^#./.test(given);
  const target = element.localName !== "a" ? null : isAnchor ? given : linkTarget(given);
  setOrRemove(element, "href", target);
  if (target === null || isAnchor) return;
  element.setAttribute("target", "_blank");
  element.setAttribute("rel", "noopener noreferrer");
  if (place === "frame") element.setAttribute("title", target);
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
  box.style.backgroundColor ||= legacyColor(body.getAttribute("bgcolor"));
  box.style.color ||= legacyColor(body.getAttribute("text"));
  while (body.firstChild) box.append(body.firstChild);
  return box;
}

/** Returns the colour of an HTML attribute as CSS. */
export function legacyColor(text: string | null): string {
  return (text ?? "").trim().replace(/^[0-9a-f]{6}$/i, "#$&");
}
