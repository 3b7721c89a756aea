// Keeps outgoing text readable on white. It removes the theme of the page from which text was copied, and leaves the
// colours that an author has chosen.

import { brightness, chroma, colorText, contrast, dropPriority, over, resolveColor, type Color } from "./colors";
import { legacyColor } from "./purify";

const COMPUTED_CLASS = "sterna-computed";
/** Below this contrast, text is nearly invisible. The palest colours in Word's palette are just above it. */
const VISIBLE = 1.6;
/** What WCAG 2 asks of text. */
const READABLE = 4.5;

const PAPER: Color = { red: 255, green: 255, blue: 255, alpha: 1 };
/** Stands for text without a colour. */
const INK: Color = { red: 0, green: 0, blue: 0, alpha: 1 };
const LINK: Color = { red: 0, green: 0, blue: 238, alpha: 1 };

/** What an element passes on to its children. */
interface Context {
  /** The colour of the text as it came. */
  given: Color;
  /** The colour that it has now. */
  shown: Color;
  ground: Color;
  /** Whether its colours were meant for a dark page or a terminal. */
  isFromDark: boolean;
}

/** Marks the elements to which a browser has added the style of their page when it copied them. */
export function markComputed(root: Element): void {
  for (const element of root.querySelectorAll('[style*="-webkit-text-stroke-width"], [style*="orphans"][style*="widows"]')) {
    element.classList.add(COMPUTED_CLASS);
  }
}

export function textColorOf(element: HTMLElement): Color | undefined {
  return resolveColor(element.style.color || (element.localName === "font" ? legacyColor(element.getAttribute("color")) : ""));
}

/** Returns an element's own background. A gradient counts as its first colour. */
export function backdropOf(element: HTMLElement): Color | undefined {
  const { backgroundColor, backgroundImage } = element.style;
  const color = resolveColor(/rgba?\([^()]*\)|#\w+/.exec(backgroundImage)?.[0] ?? (backgroundColor || legacyColor(element.getAttribute("bgcolor"))));
  return color?.alpha === 0 ? undefined : color;
}

/** Changes sanitized nodes. */
export function makeReadable(root: ParentNode, origin: "paste" | "message"): void {
  const visit = (parent: ParentNode, above: Context) => {
    for (const child of parent.children) {
      if (child instanceof HTMLElement) visit(child, repair(child, { ...above, isFromDark: above.isFromDark || (origin === "paste" && child.localName === "pre") }, origin));
    }
  };
  visit(root, { given: INK, shown: INK, ground: PAPER, isFromDark: false });
}

const isDarkTheme = (color: Color) => brightness(color) < 0.25 && chroma(color) < 60;
const isPaleGrey = (color: Color) => brightness(color) > 0.6 && chroma(color) < 40;

function repair(element: HTMLElement, above: Context, origin: "paste" | "message"): Context {
  const isComputed = element.classList.contains(COMPUTED_CLASS);
  if (isComputed) element.classList.remove(COMPUTED_CLASS);
  dropPriority(element);
  const own = textColorOf(element) ?? (element.matches("a[href], a[data-link]") ? LINK : undefined);
  const given = own ?? above.given;
  let backdrop = backdropOf(element);
  // A page that paints its background elsewhere gives itself away only by its pale text.
  const isFromDark = above.isFromDark || (isComputed && (backdrop ? isDarkTheme(backdrop) : contrast(given, PAPER) < 3));
  const isLightTheme = isComputed && backdrop && brightness(backdrop) > 0.9 && chroma(backdrop) < 12;
  if (backdrop && (isLightTheme || (isFromDark && isDarkTheme(backdrop)))) {
    element.style.removeProperty("background-color");
    element.style.removeProperty("background-image");
    element.removeAttribute("bgcolor");
    backdrop = undefined;
  }
  const ground = backdrop ? over(backdrop, above.ground) : above.ground;
  let shown = given;
  if (brightness(ground) > (isFromDark ? 0.6 : 0.9)) {
    const isFaint = contrast(given, ground) < (isFromDark ? READABLE : VISIBLE);
    const isThemeText = isFaint ? origin === "paste" && isPaleGrey(given) : isComputed && brightness(given) < 0.25 && chroma(given) < 40;
    // Transparent text is hidden on purpose.
    if (given.alpha > 0) shown = isThemeText ? INK : isFaint ? darkened(given, ground) : given;
  } else if (given === INK && element.localName !== "span" && backdrop && contrast(INK, ground) < 3) {
    // Word shows text on dark shading in white. A dark highlight is meant to cover its text.
    shown = PAPER;
  } else if (given === INK && !backdrop) shown = above.shown;
  if (shown !== (own ?? above.shown)) {
    element.removeAttribute("color");
    element.style.color = shown === INK && above.shown === INK ? "" : colorText(shown);
  }
  return { given, shown, ground, isFromDark };
}

/** Returns a colour of the same hue that is readable on a light ground. */
function darkened(color: Color, ground: Color): Color {
  let darker = { ...color, alpha: 1 };
  for (let step = 0; step < 40 && contrast(darker, ground) < READABLE + 0.1; step += 1) {
    darker = over({ ...INK, alpha: 0.06 }, darker);
  }
  return darker;
}
