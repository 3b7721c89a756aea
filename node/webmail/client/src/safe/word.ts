// Translates what only Word and Outlook understand: their lists, and their pictures in VML.

import { numeral } from "./convert";

/** Word has no deeper lists. */
const LEVELS = 9;
/** The highest number that is recognised in letters or in Roman numerals. */
const SPELLED_NUMBERS = 100;

/** Returns the value of an attribute in a tag's source text. */
export function attributeOf(tag: string, name: string): string | undefined {
  const match = new RegExp(`\\s${name}\\s*=\\s*(?:"([^"]*)"|'([^']*)'|([^\\s>]+))`, "i").exec(tag);
  return match?.[1] ?? match?.[2] ?? match?.[3];
}

/** Returns the `v:imagedata` tag of each VML shape by its id, or null for a drawing. */
export function vmlShapes(html: string): Map<string, string | null> {
  const shapes = new Map<string, string | null>();
  let id = "";
  for (const [tag, name] of html.matchAll(/<v:(\w+)\b[^<>]*>/gi)) {
    const given = attributeOf(tag, "id");
    if (name === "imagedata") shapes.set(id, tag);
    else if (given !== undefined) shapes.set((id = given), null);
  }
  return shapes;
}

/** Adds an `img` for each picture in VML that has none. The result is not sanitized. */
export function withVmlImages(html: string): string {
  if (!html.includes("<v:imagedata")) return html;
  const named = new Set(Array.from(html.matchAll(/\sv:shapes="([^"<>]*)"/g), ([, ids = ""]) => ids.split(/[\s,]+/)).flat());
  let shape = "";
  let isInComment = false;
  let pending = "";
  const replace = (tag: string, at: number) => {
    if (tag === "<!--" || tag === "-->") isInComment = tag === "<!--";
    else if (!tag.startsWith("<v:imagedata")) shape = tag;
    else if (!named.has(attributeOf(shape, "id") ?? "")) pending += imageFor(shape, tag);
    if (isInComment || pending === "") return tag;
    const images = /^\s*<!(--)?\[if !vml/.test(html.slice(at + tag.length, at + tag.length + 40)) ? "" : pending;
    pending = "";
    return tag + images;
  };
  return html.replace(/<!--|-->|<v:(?:shape|rect|imagedata)\b[^<>]*>/g, replace);
}

function imageFor(shape: string, data: string): string {
  const points = /(?:^|[;\s])width:([\d.]+)pt/.exec(attributeOf(shape, "style") ?? "")?.[1];
  const attributes = { src: attributeOf(data, "src"), alt: attributeOf(shape, "alt"), width: points && String(Math.round(Number(points) / 0.75)), "v:shapes": attributeOf(shape, "id") };
  return `<img${Object.entries(attributes).map(([name, value]) => (value ? ` ${name}="${value.replaceAll('"', "&quot;")}"` : "")).join("")}>`;
}

interface OpenList {
  list: HTMLElement;
  level: number;
  /** The `type` of a numbered list, or empty. */
  type: string;
  number: number;
}

/** Reads a marker such as "3.", "b)" or a bullet. Returns undefined for one that no HTML list has, such as "1.2". */
function parseMarker(marker: string, before: OpenList | undefined): Pick<OpenList, "type" | "number"> | undefined {
  if (marker.length <= 1 && !/[\p{N}\p{Lo}A-Z]/u.test(marker)) return { type: "", number: 0 };
  const text = /^\(?(\d{1,6}|[a-z]{1,7})[.)]$/i.exec(marker)?.[1];
  if (text === undefined) return undefined;
  if (/\d/.test(text)) return { type: "1", number: Number(text) };
  const lower = text.toLowerCase();
  const usual = before?.type.toLowerCase() ?? (lower === "i" ? "i" : "a");
  for (const type of usual === "i" ? ["i", "a"] : ["a", "i"]) {
    for (let number = 1; number <= SPELLED_NUMBERS; number += 1) {
      if (numeral(number, type) === lower) return { type: text === lower ? type : type.toUpperCase(), number };
    }
  }
  return undefined;
}

/** Makes lists of the paragraphs that Word has given a marker and an indent. The `style` attributes must be as they came. */
export function convertWordLists(root: Element): void {
  const inert = root.ownerDocument;
  let open: OpenList[] = [];
  for (const marker of root.querySelectorAll('p [style*="mso-list"][style*="Ignore" i]')) {
    const paragraph = marker.closest("p");
    if (!paragraph?.parentNode) continue;
    if (!open[0] || !follows(paragraph, open[0].list)) open = [];
    const level = Math.min(Number(/mso-list:\s*\w+\s+level(\d+)/.exec(paragraph.getAttribute("style") ?? "")?.[1] ?? 1), LEVELS);
    open = open.filter((one) => one.level <= level);
    const before = open.find((one) => one.level === level);
    const parsed = parseMarker(marker.textContent.trim(), before);
    if (!parsed) continue;
    let current = before;
    if (current?.type !== parsed.type) {
      if (before) open.pop();
      current = { list: inert.createElement(parsed.type ? "ol" : "ul"), level, type: parsed.type, number: parsed.number - 1 };
      if (parsed.type > "1") current.list.setAttribute("type", parsed.type);
      if (parsed.number > 1) current.list.setAttribute("start", String(parsed.number));
      if (paragraph.dir) current.list.dir = paragraph.dir;
      const outer = open.at(-1)?.list.lastElementChild;
      if (outer) outer.append(current.list);
      else paragraph.before(current.list);
      open.push(current);
    }
    const item = inert.createElement("li");
    if (parsed.type && parsed.number !== current.number + 1) item.value = parsed.number;
    current.number = parsed.number;
    item.className = paragraph.className;
    // The list has an indent of its own.
    item.setAttribute("style", `${paragraph.getAttribute("style") ?? ""};margin:0;text-indent:0`);
    marker.remove();
    while (paragraph.firstChild) item.append(paragraph.firstChild);
    paragraph.remove();
    current.list.append(item);
  }
}

/** Returns whether only white space stands between a list and the paragraph. Removes that space. */
function follows(paragraph: Element, list: Element): boolean {
  while (paragraph.previousSibling instanceof Text && /^[ \t\r\n]*$/.test(paragraph.previousSibling.data)) paragraph.previousSibling.remove();
  return paragraph.previousSibling === list;
}
