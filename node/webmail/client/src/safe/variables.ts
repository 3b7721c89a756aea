// Replaces `var()` by its value in the text of a message's CSS. The filter, which drops variables, then sees the values.

import { isPlainSelector, parseSheets } from "./css";
import { ATTRIBUTE_BRACKETS, selectorSteps } from "./limits";

/** So many rules define variables, and so many use those of the element that they match. Each searches the document. */
const SEARCHES = 100;
const VALUE_CHARACTERS = 500;
/** Variables can name each other. */
const NESTING = 8;
/** Limits the characters that are inserted, the definitions that are assigned, and the ancestors that are asked. */
const WORK = 2_000_000;

const USE = /var\(\s{0,9}(--[\w-]{1,99})\s{0,9}([,)])/gi;
const DEFINITION = /(?<![\w-])(--[\w-]{1,99})\s{0,9}:([^;]*)/g;

type Lookup = (name: string) => string | undefined;

/** Returns CSS with the values or fallbacks of its variables. One that has neither stays. */
export function substitute(css: string, lookup: Lookup, budget = { left: WORK }, depth = 0): string {
  let done = "";
  let from = 0;
  for (const { 0: head, 1: name = "", 2: mark, index } of css.matchAll(USE)) {
    if (depth >= NESTING || budget.left < 0) break;
    if (index < from) continue;
    const start = index + head.length;
    const end = mark === ")" ? start - 1 : closingBracket(css, start);
    const value = lookup(name) ?? (mark === "," ? css.slice(start, end) : undefined);
    budget.left -= end < 0 ? VALUE_CHARACTERS : head.length + end - start + (value?.length ?? 0);
    if (end < 0 || value === undefined) continue;
    done += css.slice(from, index) + substitute(value.trim(), lookup, budget, depth + 1);
    from = end + 1;
  }
  return done + css.slice(from);
}

function closingBracket(css: string, start: number): number {
  let open = 1;
  for (let at = start; at < Math.min(css.length, start + VALUE_CHARACTERS); at += 1) {
    open += Number(css[at] === "(") - Number(css[at] === ")");
    if (open === 0) return at;
  }
  return -1;
}

function definitionsIn(declarations: string): [string, string][] {
  const all = Array.from(declarations.matchAll(DEFINITION), ([, name = "", value = ""]): [string, string] => [name, value.replace(/!important/i, "")]);
  return all.filter(([, value]) => value.length <= VALUE_CHARACTERS);
}

function matching(root: Element, selector: string): Element[] {
  try {
    return Array.from(root.ownerDocument.querySelectorAll(selector));
  } catch {
    return [];
  }
}

/** Resolves the variables in the style sheets and `style` attributes of a parsed document. */
export function resolveVariables(root: Element): void {
  const budget = { left: WORK };
  const defined = new Map<Element, Map<string, string>>();
  const define = (element: Element, definitions: [string, string][]) => {
    if (definitions.length === 0 || (budget.left -= 10 * definitions.length) < 0) return;
    const own = defined.get(element) ?? new Map<string, string>();
    for (const [name, value] of definitions) own.set(name, value);
    defined.set(element, own);
  };
  const lookupAt = (element: Element): Lookup => (name) => {
    for (let at: Element | null = element; at; at = at.parentElement) {
      budget.left -= 1;
      const value = defined.get(at)?.get(name);
      if (value !== undefined) return value;
    }
    return undefined;
  };
  const sheets = Array.from(root.querySelectorAll("style"));
  const rules = parseSheets(sheets.map(({ textContent }) => textContent.replace(/<!--|-->/g, " ")), selectorSteps(root));
  const defining = rules.filter((rule) => rule instanceof CSSStyleRule).filter(({ style }) => /(^| )--/.test(style.cssText));
  for (const { selectorText, style } of defining.slice(0, SEARCHES)) {
    const definitions = definitionsIn(style.cssText);
    if (isPlainSelector(selectorText)) for (const element of matching(root, selectorText)) define(element, definitions);
  }
  const styled = Array.from(root.querySelectorAll('[style*="--"]'));
  for (const element of [root, ...styled]) define(element, definitionsIn(element.getAttribute("style") ?? ""));
  for (const element of styled) {
    const style = substitute(element.getAttribute("style") ?? "", lookupAt(element), budget);
    if (style.split("(").length <= ATTRIBUTE_BRACKETS) element.setAttribute("style", style);
  }
  const body = root.querySelector("body") ?? root;
  let searches = SEARCHES;
  // A rule has one value for all its elements: that of the first.
  const resolveRule = (rule: string) => {
    if (!/var\(/i.test(rule)) return rule;
    const selector = rule.split("{").at(-2)?.split(/\*\/|<!--/).at(-1) ?? "";
    const [first = body] = /^[\w\s.#>,-]{1,200}$/.test(selector) && (searches -= 1) >= 0 ? matching(root, selector) : [];
    return substitute(rule, lookupAt(first), budget);
  };
  for (const sheet of sheets) sheet.textContent = sheet.textContent.split("}").map(resolveRule).join("}");
}
