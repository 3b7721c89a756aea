// Limits the work that foreign HTML can cause. Browsers need quadratic time or memory for some small documents, and a
// frame shares its thread with the page.

const ELEMENTS = 20_000;
const DEPTH = 256;
const ELEMENT_ATTRIBUTES = 100;
/** The parser copies each open formatting element, with its attributes, into every later paragraph. */
const COPIED_ELEMENTS = 500_000;
const COPIED_CHARACTERS = 1 << 20;
/** The CSS in attributes is parsed with the HTML, and deeply nested functions crash the tab. */
export const ATTRIBUTE_BRACKETS = 200;
const TABLE_COLUMNS = 2000;
/** The rows times the columns of all tables. */
const TABLE_SLOTS = 500_000;

const FORMATTING = /<(\/?)(?:b|big|code|em|font|i|nobr|s|small|strike|strong|tt|u)(?=[\s/>])/gi;
/** Matches a tag only if the parser agrees on its end. */
const PLAIN_TAG = /^<\w+(?:[ \t\r\n]+[\w:-]+(?:=(?:"[^"]*"|'[^']*'|[\w#%+,.-]+))?)*[ \t\r\n]*>/;
const LINE_END = /^<\/?(br|div|p|li|tr|h[1-6]|blockquote)\b/i;

/** Returns HTML that is cheap to parse, or null if it cannot be made so. */
export function fitForParser(html: string): string | null {
  const tags = html.match(/<[a-z]/gi)?.length ?? 0;
  if (tags > ELEMENTS || hasDeepAttribute(html)) return null;
  const counts = new Map<string | number, number>();
  for (const { 1: slash, index } of html.matchAll(FORMATTING)) {
    if (slash) continue;
    const key = PLAIN_TAG.exec(html.slice(index, index + 500))?.[0] ?? index;
    // The parser keeps no more than three equal elements open.
    counts.set(key, Math.min((counts.get(key) ?? 0) + 1, 3));
  }
  const open = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const cheap = open * tags > COPIED_ELEMENTS ? html.replace(FORMATTING, "<$1span") : html;
  // The browser leaves a style sheet of an unknown type to `parseSheets`.
  return cheap.replace(/<style(?=[\s/>])/gi, "<style type=unparsed ");
}

/** Looks at all text that could be the value of an attribute, be it in quotes or not. */
function hasDeepAttribute(html: string): boolean {
  const isDeep = (text: string) => text.length > ATTRIBUTE_BRACKETS && text.split(/\(|&lpar|&#0*40|&#x0*28/i).length > ATTRIBUTE_BRACKETS;
  for (const [, quoted = ""] of html.matchAll(/=\s*(?=("[^"]*|'[^']*))/g)) if (isDeep(quoted)) return true;
  const runs = html.replace(/=[ \t\r\n\f]+/g, "=").split(/[ \t\r\n>]/);
  return runs.some((run) => run.includes("=") && isDeep(run));
}

/** Returns whether a document that was parsed from so many characters is too large or too deep to work on. */
export function isTooComplex(root: Node, length: number): boolean {
  let elements = 0;
  let characters = 0;
  for (const [element, depth] of withDepths(root)) {
    // The fields of a form can hide its own properties.
    const names = Element.prototype.getAttributeNames.call(element);
    elements += 1;
    if (elements > ELEMENTS || depth > DEPTH || names.length > ELEMENT_ATTRIBUTES) return true;
    for (const name of names) characters += Element.prototype.getAttribute.call(element, name)?.length ?? 0;
    if (characters > length + COPIED_CHARACTERS) return true;
  }
  return root instanceof Element && hasHugeTables(root);
}

function hasHugeTables(root: Element): boolean {
  let slots = 0;
  for (const table of root.querySelectorAll("table")) {
    let widest = 0;
    let added = 0;
    for (const { span } of table.querySelectorAll<HTMLTableColElement>(":scope > colgroup, :scope > * > col")) added += span;
    // Within SVG, an element of this name has no rows.
    const rows = table instanceof HTMLTableElement ? Array.from(table.rows) : [];
    for (const row of rows) {
      let width = 0;
      for (const { colSpan, rowSpan } of row.cells) {
        width += colSpan;
        // A cell that reaches into later rows pushes their cells aside.
        if (rowSpan === 0 || rowSpan > 20) added += colSpan;
        slots += colSpan * Math.min(rowSpan, 20);
      }
      widest = Math.max(widest, width);
    }
    slots += rows.length * (widest + added);
    if (widest + added > TABLE_COLUMNS || slots > TABLE_SLOTS) return true;
  }
  return false;
}

/** Returns how many elements one selector may have to look at: each with its ancestors. */
export function selectorSteps(root: Node): number {
  let steps = 0;
  for (const [, depth] of withDepths(root)) steps += depth;
  return steps;
}

function* withDepths(root: Node): Generator<[Node, number]> {
  const walker = document.createTreeWalker(root, NodeFilter.SHOW_ELEMENT);
  let depth = 0;
  for (;;) {
    if (walker.firstChild()) depth += 1;
    else {
      while (depth > 0 && !walker.nextSibling()) {
        walker.parentNode();
        depth -= 1;
      }
    }
    if (depth === 0) return;
    yield [walker.currentNode, depth];
  }
}

/** Returns HTML with one element, which holds the text of this HTML. */
export function flatten(html: string): string {
  const text = html
    .replace(/<(style|script|title)\b[^]*?(<\/\1|$)/gi, "<x")
    .replace(/\s+/g, " ")
    .replace(/<[a-z/!][^<>]*>/gi, (tag) => (LINE_END.test(tag) ? "\n" : /^<t[dh]\b/i.test(tag) ? " " : ""))
    .replace(/\n\s+/g, "\n");
  return `<div style="white-space:pre-wrap">${text.replaceAll("<", "&lt;")}</div>`;
}
