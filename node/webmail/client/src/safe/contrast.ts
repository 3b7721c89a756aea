// Keeps the text of a message readable where the background for which it was written is dropped or not loaded.

import { chroma, colorText, contrast, over, resolveColor, type Color } from "./colors";

const WHITE: Color = { red: 255, green: 255, blue: 255, alpha: 1 };
const BLACK: Color = { red: 0, green: 0, blue: 0, alpha: 1 };
/** Stands for the page's surface in the dark scheme. */
const DARK: Color = { red: 24, green: 30, blue: 32, alpha: 1 };

/** Ratios of WCAG 2. A sender may have chosen a weak contrast, but hardly none. */
const INVISIBLE = 1.25;
const WEAK = 3;
const READABLE = 4.5;
/** Smaller text is a spacer, or the hidden preview of a newsletter. */
const TEXT_PIXELS = 5;

const COLOR = /(?:rgba?|color|(?:ok)?l(?:ab|ch))\([^()]*\)/g;

function parse(computed: string): Color {
  return resolveColor(computed) ?? { ...BLACK, alpha: 0 };
}

/** Returns the colour, made darker or lighter until it is readable. Grey becomes nearly black or white. */
function readable(text: Color, back: Color): string {
  const extreme = contrast(BLACK, back) > contrast(WHITE, back) ? BLACK : WHITE;
  const shown = over(text, back);
  const steps = (chroma(shown) < 32 ? [0.9] : [0.2, 0.4, 0.6, 0.8]).map((alpha) => over({ ...extreme, alpha }, shown));
  return colorText(steps.find((one) => contrast(one, back) >= READABLE) ?? extreme);
}

/** Returns the colour behind an element's text, or null if that is a picture. */
function backdropOf(style: CSSStyleDeclaration, below: Color | null): Color | null {
  const own = parse(style.backgroundColor);
  const image = style.backgroundImage;
  if (image.includes("url(") || (style.backgroundClip === "text" && image !== "none")) return null;
  const base = own.alpha > 0.9 ? over(own, WHITE) : below && over(own, below);
  if (!base) return null;
  // The mean of a gradient's colours stands for it.
  const stops = (image.match(COLOR) ?? []).slice(0, 8).map((stop) => over(parse(stop), base));
  return stops.reduce((mean, stop, at) => over({ ...stop, alpha: 1 / (at + 1) }, mean), base);
}

/** Gives unreadable text a readable colour. Returns how to undo that, for when the backgrounds have changed. */
export function repairContrast(body: HTMLElement, options: { isOnDark: boolean; hasLostColors: boolean }): () => void {
  const root = body.parentElement;
  const page = options.isOnDark ? DARK : WHITE;
  const backdrops = new Map<Element | null, Color | null>([[root, root ? backdropOf(getComputedStyle(root), page) : page]]);
  const colors = new Map<HTMLElement, string>();
  const repaired = new Set<Element | null>();
  for (const element of [body, ...body.querySelectorAll<HTMLElement>("*")]) {
    const style = getComputedStyle(element);
    const back = backdropOf(style, backdrops.get(element.parentElement) ?? null);
    backdrops.set(element, back);
    const hasText = element.matches("img[alt]") || Array.from(element.childNodes).some(({ nodeValue }) => nodeValue?.trim());
    const text = parse(style.color);
    if (back && hasText && parseFloat(style.fontSize) >= TEXT_PIXELS && contrast(text, back) < (options.hasLostColors ? WEAK : INVISIBLE)) {
      colors.set(element, readable(text, back));
      repaired.add(element);
    } else if (repaired.has(element.parentElement)) colors.set(element, style.color);
  }
  const undos = [...colors].map(([element, color]) => {
    const [value, priority] = [element.style.color ?? "", element.style.getPropertyPriority("color")];
    element.style.setProperty("color", color, "important");
    return () => element.style.setProperty("color", value, priority);
  });
  return () => undos.forEach((undo) => undo());
}
