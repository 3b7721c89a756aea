// Filters CSS by allow-list. The browser parses it, and only what the browser writes back is kept, so escapes and
// comments cannot hide anything.

/** Returns the CSS value that replaces `url(source)`, or null to drop the image. */
export type BackgroundRewriter = (source: string) => string | null;

// Nothing here takes an element out of the flow, moves it, animates it, or adds text.
const FAMILIES = "background|border|font|list-style|margin|padding|text|white-space|word|overflow|outline|flex";
const SINGLES = [
  "color|display|visibility|opacity|float|clear|direction|unicode-bidi|vertical-align|line-height|line-break",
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
export function filterDeclarations(style: CSSStyleDeclaration, rewrite?: BackgroundRewriter): string {
  for (const property of Array.from(style)) {
    const value = style.getPropertyValue(property);
    if (isAllowed(property, value)) continue;
    const source = property === "background-image" ? /url\("([^"\\]*)"\)/.exec(value)?.[1] : undefined;
    const replacement = source === undefined ? null : rewrite?.(source);
    if (replacement) style.setProperty(property, replacement, style.getPropertyPriority(property));
    else style.removeProperty(property);
  }
  return style.cssText;
}

/**
 * Parses style sheets, and returns as many of their first rules as a document with so many `selectorSteps` can bear. A
 * constructed sheet ignores `@import`, and loads nothing while no document uses it.
 */
export function parseSheets(texts: string[], steps: number): CSSRule[] {
  let left = Math.min(SHEET_CHARACTERS, SHEET_WORK / steps);
  const rules = texts.slice(0, SHEETS).flatMap((text) => {
    const sheet = new CSSStyleSheet();
    if (isShallow(text)) sheet.replaceSync(text);
    return Array.from(sheet.cssRules);
  });
  return rules.filter((rule) => {
    if (left < 0 || !(rule instanceof CSSStyleRule || rule instanceof CSSMediaRule)) return false;
    const text = rule.cssText.replace(/url\("[^"]*"\)/g, "");
    left -= text.length + SELECTOR_CHARACTERS * text.split(/[,{]/).length;
    return left >= 0;
  });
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

/** Returns the allowed part of the rules: plain rules, also within `@media` for widths. */
export function filterRules(rules: CSSRule[], rewrite: BackgroundRewriter, isNested = false): string {
  const filter = (rule: CSSRule): string => {
    if (rule instanceof CSSStyleRule) {
      if (!isPlainSelector(rule.selectorText)) return "";
      const declarations = filterDeclarations(rule.style, rewrite);
      return declarations === "" ? "" : `${rule.selectorText}{${declarations}}\n`;
    }
    if (!(rule instanceof CSSMediaRule) || isNested) return "";
    const condition = rule.media.mediaText;
    if (!/^[\w\s(),.:<>=-]*$/.test(condition) || /height|aspect|orientation|scheme/.test(condition)) return "";
    const inner = filterRules(Array.from(rule.cssRules), rewrite, true);
    return `@media ${condition}{${inner}}\n`;
  };
  return rules.map(filter).join("");
}
