// Filters CSS by allow-list. The browser parses it, and only what the browser writes back is kept, so escapes and
// comments cannot hide anything.

export interface StyleHooks {
  /** Returns the CSS value that replaces `url(source)` in a background, or null to drop the image. */
  background: (source: string) => string | null;
  /** Reports a property that is dropped, or that has lost an image. */
  onChanged: (property: string) => void;
}

// Nothing here takes an element out of the flow, moves it, animates it, or adds text.
const FAMILIES = "background|border|font|list-style|margin|padding|text|white-space|word|overflow|outline|flex";
const SINGLES = [
  "color|display|visibility|opacity|float|clear|direction|unicode-bidi|vertical-align|line-height|line-break",
  // Firefox lists `vertical-align` as these three.
  "alignment-baseline|baseline-(shift|source)",
  "letter-spacing|hyphens|tab-size|(min-|max-)?(width|height)|aspect-ratio|box-sizing|box-shadow|object-fit",
  // A grid's template is missing, because a few characters of it make millions of tracks.
  "table-layout|caption-side|empty-cells|(align|justify)-(items|self|content)|(row|column)-gap",
  "-webkit-border-(horizontal|vertical)-spacing|break-(before|after|inside)",
].join("|");
const PROPERTY = new RegExp(`^((${FAMILIES})(-[a-z-]+)?|${SINGLES})$`);
const FUNCTION =
  /^(rgba?|hsla?|hwb|(ok)?l(ab|ch)|color|calc|min|max|clamp|(repeating-)?(linear|radial)-gradient|)$/;
/** The frame's height follows its content, so content that follows the frame's height would grow without end. */
const VIEWPORT_HEIGHT = /\d[sld]?(vh|vb|vmin|vmax|cq[a-z]+)\b/;

const SHEETS = 200;
const SHEET_CHARACTERS = 400_000;
/** Limits the characters of all rules times the steps of a selector. */
const SHEET_WORK = 3e9;
/** Each selector counts as so many further characters. */
const SELECTOR_CHARACTERS = 30;
const OPEN_BRACKETS = 1000;
const VALUE_CHARACTERS = 1000;
/** So many rules that add text are tried on the message. */
const ADDING_RULES = 20;

/** Returns whether a declaration, as the browser writes it, may stay. */
export function isAllowed(property: string, value: string): boolean {
  if (!PROPERTY.test(property) || value === "" || value.includes("\\") || VIEWPORT_HEIGHT.test(value)) return false;
  if (value.length > VALUE_CHARACTERS) return false;
  // A negative margin pulls an element over its neighbours.
  if (property.startsWith("margin") && /[-(]/.test(value)) return false;
  const beforeBrackets = value.toLowerCase().split("(").slice(0, -1);
  return beforeBrackets.every((text) => FUNCTION.test(text.split(/[^\w-]/).pop() ?? ""));
}

/** Removes all declarations that are not allowed, and returns the rest as text. */
export function filterDeclarations(style: CSSStyleDeclaration, hooks?: StyleHooks): string {
  for (const property of Array.from(style)) {
    const value = style.getPropertyValue(property);
    if (isAllowed(property, value)) continue;
    hooks?.onChanged(property);
    const replacement = property === "background-image" ? withoutUrls(value, hooks) : null;
    if (replacement) style.setProperty(property, replacement, style.getPropertyPriority(property));
    else style.removeProperty(property);
  }
  return style.cssText;
}

/** Returns a background with its first image rewritten and its gradients kept, or null if nothing of it is left. */
function withoutUrls(value: string, hooks: StyleHooks | undefined): string | null {
  const source = /url\("([^"\\]*)"\)/.exec(value)?.[1];
  const image = source === undefined ? null : (hooks?.background(source) ?? null);
  const layers = value.split(/url\("[^"\\]*"\)/);
  if (!value.includes("gradient(") || !isAllowed("background-image", layers.join("none"))) return image;
  return `${layers[0] ?? ""}${image ?? "none"}${layers.slice(1).join("none")}`;
}

/**
 * Parses style sheets, and returns as many of their first rules as a document with so many `selectorSteps` can bear. A
 * constructed sheet ignores `@import`, and loads nothing while no document uses it.
 */
export function parseSheets(texts: string[], steps: number, onCut?: () => void): CSSRule[] {
  let left = Math.min(SHEET_CHARACTERS, SHEET_WORK / steps);
  const rules = texts.slice(0, SHEETS).flatMap((text) => {
    const sheet = new CSSStyleSheet();
    if (isShallow(text)) sheet.replaceSync(text);
    else onCut?.();
    return Array.from(sheet.cssRules);
  });
  const kept = rules.filter((rule) => {
    if (left < 0 || !(rule instanceof CSSStyleRule || rule instanceof CSSMediaRule)) return false;
    const text = rule.cssText.replace(/url\("[^"]*"\)/g, "");
    left -= text.length + SELECTOR_CHARACTERS * text.split(/[,{]/).length;
    return left >= 0;
  });
  if (left < 0 || texts.length > SHEETS) onCut?.();
  return kept;
}

/** Returns whether CSS is certainly not nested so deeply that the browser's parser runs out of stack. */
function isShallow(text: string): boolean {
  // Only brackets around plain text count as closed: a comment or a string can hide a closing one.
  const rest = text.replace(/\([^(){}[\]"'\\*]*\)/g, "").replace(/\{[^(){}[\]"'\\*]*\}/g, "");
  return rest.split(/[({[]/, OPEN_BRACKETS + 1).length <= OPEN_BRACKETS;
}

/** Returns whether a selector stays within the message, and looks only at an element's ancestors and neighbours. */
export function isPlainSelector(selector: string): boolean {
  return !/[<{}@]|:host|:has|~(?!=)|\([^()]*[(, ]/.test(selector.replace(/\[[\w-]+[*^$~|]?="[^"\\<{}]*"\]/g, "[a]").replace(/n [+-] /g, "n"));
}

/** Returns whether rules put words or numbers before or after an element. */
export function addsText(rules: CSSRule[], root: Element): boolean {
  const hasText = ({ content }: CSSStyleDeclaration) => /[\p{L}\p{N}]/u.test(content.replace(/url\("[^"]*"\)|\\\w+|^[a-z-]+$/g, ""));
  const adding = rules
    .flatMap((rule) => (rule instanceof CSSMediaRule && !rule.media.mediaText.includes("print") ? Array.from(rule.cssRules) : rule))
    .flatMap((rule) => (rule instanceof CSSStyleRule && /:(before|after)/.test(rule.selectorText) && hasText(rule.style) ? rule.selectorText : []));
  return adding.slice(0, ADDING_RULES).some((selector) => {
    try {
      return !isPlainSelector(selector) || root.querySelector(selector.replace(/::?(before|after)/g, "")) !== null;
    } catch {
      // Nothing is left of a selector for all elements.
      return true;
    }
  });
}

/** Returns the allowed part of the rules: plain rules, also within `@media` for widths. */
export function filterRules(rules: CSSRule[], hooks: StyleHooks, isNested = false): string {
  const filter = (rule: CSSRule): string => {
    if (rule instanceof CSSStyleRule) {
      if (!isPlainSelector(rule.selectorText)) return "";
      const declarations = filterDeclarations(rule.style, hooks);
      return declarations === "" ? "" : `${rule.selectorText}{${declarations}}\n`;
    }
    if (!(rule instanceof CSSMediaRule) || isNested) return "";
    const condition = rule.media.mediaText;
    if (!/^[\w\s(),.:<>=-]*$/.test(condition) || /height|aspect|orientation|scheme/.test(condition)) return "";
    const inner = filterRules(Array.from(rule.cssRules), hooks, true);
    return `@media ${condition}{${inner}}\n`;
  };
  return rules.map(filter).join("");
}
