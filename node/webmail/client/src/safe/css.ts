// Filters CSS by allow-list. The browser parses it, and only what the browser writes back is kept, so escapes and
// comments cannot hide anything.

/** Returns the CSS value that replaces `url(source)`, or null to drop the image. */
export type BackgroundRewriter = (source: string) => string | null;

// Nothing here takes an element out of the flow, moves it, animates it, or adds text.
const FAMILIES = "background|border|font|list-style|margin|padding|text|white-space|word|overflow|outline|flex";
const SINGLES = [
  "color|display|visibility|opacity|float|clear|direction|unicode-bidi|vertical-align|line-height|line-break",
  "letter-spacing|hyphens|tab-size|(min-|max-)?(width|height)|aspect-ratio|box-sizing|box-shadow|object-fit",
  "table-layout|caption-side|empty-cells|(align|justify)-(items|self|content)|(row|column)-gap",
  "grid-(template|auto)-(columns|rows)|grid-(column|row)-(start|end)|break-(before|after|inside)",
].join("|");
const PROPERTY = new RegExp(`^((${FAMILIES})(-[a-z-]+)?|${SINGLES})$`);
const FUNCTION =
  /^(rgba?|hsla?|hwb|(ok)?l(ab|ch)|color|calc|min|max|clamp|minmax|repeat|(repeating-)?(linear|radial)-gradient|)$/;
/** The frame's height follows its content, so content that follows the frame's height would grow without end. */
const VIEWPORT_HEIGHT = /\d[sld]?(vh|vb|vmin|vmax|cq[a-z]+)\b/;
/** Limits the work that one message can cause. */
const STYLE_RULES = 4000;

/** Returns whether a declaration, as the browser writes it, may stay. */
export function isAllowed(property: string, value: string): boolean {
  if (!PROPERTY.test(property) || value === "" || value.includes("\\") || VIEWPORT_HEIGHT.test(value)) return false;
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

/** Parses a style sheet. A constructed sheet ignores `@import`, and loads nothing while no document uses it. */
export function parseSheet(text: string): CSSRule[] {
  const sheet = new CSSStyleSheet();
  sheet.replaceSync(text);
  return Array.from(sheet.cssRules).slice(0, STYLE_RULES);
}

/** Returns the allowed part of the rules: plain rules, also within `@media` for widths. */
export function filterRules(rules: CSSRule[], rewrite: BackgroundRewriter, isNested = false): string {
  const filter = (rule: CSSRule): string => {
    if (rule instanceof CSSStyleRule) {
      if (/[<{}@]|:host/.test(rule.selectorText)) return "";
      const declarations = filterDeclarations(rule.style, rewrite);
      return declarations === "" ? "" : `${rule.selectorText}{${declarations}}\n`;
    }
    if (!(rule instanceof CSSMediaRule) || isNested) return "";
    const condition = rule.media.mediaText;
    if (!/^[\w\s(),.:<>=-]*$/.test(condition) || /height|aspect|orientation|scheme/.test(condition)) return "";
    const inner = filterRules(Array.from(rule.cssRules).slice(0, STYLE_RULES), rewrite, true);
    return `@media ${condition}{${inner}}\n`;
  };
  return rules.map(filter).join("");
}
