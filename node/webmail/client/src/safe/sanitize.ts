// Prepares the HTML of a message for the frame.

import { addsText, filterRules, parseSheets, type StyleHooks } from "./css";
import { directParagraphs } from "./direction";
import { selectorSteps } from "./limits";
import { legacyColor, parseInert, purify, takeBody, takeSheets, type Omission } from "./purify";
import { isLocalImage } from "./raster";
import { imageSource, resolve } from "./urls";

/** A sanitized message. Its nodes belong to an inert document. */
export interface SafeMail {
  /** Stands for the body: it has its attributes and children. */
  body: HTMLElement;
  css: string;
  /** The sources of CSS backgrounds. The CSS names the Nth as the variable `--image-N`. */
  backgrounds: string[];
  /** The `cid:` and web URLs of all images. */
  sources: string[];
  /** Whether it shows neither text nor an image. */
  isEmpty: boolean;
  /** Whether it was too complex, so that only its text is left. */
  isFlattened: boolean;
  /** The kinds of content that were removed. */
  omissions: Omission[];
  /** Whether a colour or a background was dropped, or depends on an image. */
  hasLostColors: boolean;
}

/** Sanitizes the HTML of a message. This requests nothing, and neither does the result. */
export function sanitizeMail(html: string): SafeMail {
  const { root, isFlattened, omissions, base } = parseInert(html);
  const numbers = new Map<string, number>();
  const background = (given: string): string | null => {
    const source = isLocalImage(given) ? given : imageSource(resolve(given, base));
    if (source === null) return null;
    if (!numbers.has(source)) numbers.set(source, numbers.size);
    return `var(--image-${String(numbers.get(source))}, none)`;
  };
  let hasLostColors = false;
  const styles: StyleHooks = { background, onChanged: (property) => (hasLostColors ||= /^(background|color)/.test(property)) };
  const linkColor = legacyColor(root.querySelector("body")?.getAttribute("link") ?? null);
  const sheets = [`a:where([href],[data-link]){color:${linkColor}}`, ...takeSheets(root)];
  const rules = parseSheets(sheets, selectorSteps(root), () => omissions.push("style"));
  if (addsText(rules, root)) omissions.push("text");
  const css = filterRules(rules, styles);
  const holder = root.ownerDocument.createDocumentFragment();
  holder.append(takeBody(root));
  modernize(holder);
  const named = holder.querySelectorAll('img:is([src]:not([src=""]), [srcset])').length;
  const clean = purify(holder, { place: "frame", styles }).firstElementChild;
  const body = clean instanceof HTMLElement ? clean : root.ownerDocument.createElement("div");
  if (body.querySelectorAll("img:is([src], [data-source])").length < named) omissions.push("image");
  if (!/[{ ]direction:/.test(css)) directParagraphs(body);
  const backgrounds = [...numbers.keys()];
  const images = Array.from(body.querySelectorAll("img"), (image) => image.dataset.source ?? "");
  const sources = [...new Set([...images, ...backgrounds])].filter((source) => imageSource(source) !== null);
  const isEmpty = images.length === 0 && body.textContent.trim() === "";
  return { body, css, backgrounds, sources, isFlattened, isEmpty, omissions: [...new Set(omissions)], hasLostColors };
}

/** Replaces attributes that the last pass drops, or that keep a message from fitting a narrow window. */
function modernize(nodes: DocumentFragment): void {
  for (const element of nodes.querySelectorAll<HTMLElement>("[background]")) {
    const source = imageSource(element.getAttribute("background") ?? "");
    if (source !== null) element.style.backgroundImage ||= `url(${JSON.stringify(source)})`;
  }
  for (const anchor of nodes.querySelectorAll("a[name]")) anchor.id ||= anchor.getAttribute("name") ?? "";
  const images = Array.from(nodes.querySelectorAll("img"));
  // Old layouts expect a cell to be exactly as high as its images, as it is in quirks mode.
  for (const cell of new Set(images.map((image) => image.closest("td")))) {
    if (cell && cell.childElementCount < 4 && /^[ \t\n]*$/.test(cell.textContent)) cell.style.lineHeight ||= "0";
  }
  for (const image of images) {
    const width = pixels(image.style.width || image.getAttribute("width"));
    const height = pixels(image.style.height || image.getAttribute("height"));
    if (width > 40 && height > 0) {
      image.style.aspectRatio = `${String(width)} / ${String(height)}`;
      image.style.height = "auto";
    }
  }
}

function pixels(length: string | null): number {
  return Number(/^([\d.]+)(px)?$/.exec(length ?? "")?.[1] ?? 0);
}
