// Prints messages from a frame of their own, so that the page around them is left out.

import { repairContrast } from "./contrast";
import { force, LAYOUT_SCALE, mailElements, markLongWords, openFrame } from "./frame";
import { showImagesAtOnce } from "./images";
import type { SafeMail } from "./sanitize";

export interface PrintedMessage {
  /** The lines above the message, such as From and To. */
  fields: { label: string; value: string }[];
  /** Sanitized HTML, or plain text. */
  parts: (SafeMail | string)[];
  /** Returns the URL of an image, if it is loaded. */
  loadedImage?: (source: string) => string | undefined;
}

export interface Printout {
  title: string;
  messages: PrintedMessage[];
}

const PRINT_CSS = `
body,main{margin:0;font:11pt/1.4 system-ui,sans-serif;color:#000}
h1{font-size:15pt;margin:0}
header{margin:12pt 0;padding-top:8pt;border-top:1px solid #888;font-size:10pt;break-inside:avoid;break-after:avoid}
h1,header,pre{overflow-wrap:anywhere}
h1,pre{unicode-bidi:plaintext}
pre{font:inherit;white-space:pre-wrap}
section{overflow-x:clip;print-color-adjust:exact;-webkit-print-color-adjust:exact}
`;

/**
 * A browser cuts a frame at the end of a page, also through a line. Where it can, the frame therefore ends its lines
 * at this height, and the page gets the same. It fits A4 and Letter.
 */
const PAGE_PIXELS = 950;
const PAGED_FRAME = `main{columns:1;column-wrap:wrap;column-height:${String(PAGE_PIXELS)}px;column-fill:auto;row-gap:0}`;
const PAGED_PAGE = `@page{margin-top:48px;margin-bottom:max(48px,100% - ${String(PAGE_PIXELS + 48)}px)}`;

interface Placed {
  body: HTMLElement;
  mail: SafeMail;
}

/** Writes the messages into an empty parent, and returns their HTML parts. */
function write(parent: ParentNode, target: Document, { title, messages }: Printout, css = ""): Placed[] {
  const element = (name: string, ...children: (Node | string)[]) => {
    const made = target.createElement(name);
    made.append(...children);
    return made;
  };
  const main = element("main", element("h1", title));
  parent.replaceChildren(element("style", PRINT_CSS + css), main);
  return messages.flatMap((message) => {
    const lines = message.fields.map(({ label, value }) => element("div", element("b", label), " ", element("bdi", value)));
    main.append(element("header", ...lines));
    return message.parts.flatMap((mail) => {
      const section = main.appendChild(element("section"));
      if (typeof mail === "string") {
        section.append(element("pre", mail));
        return [];
      }
      // The style sheet of one message must reach neither its header nor another message.
      const [style, body] = mailElements(target, { ...mail, css: asOnScreen(mail.css) });
      section.attachShadow({ mode: "open" }).append(style, body);
      showImagesAtOnce(body, mail, (source) => message.loadedImage?.(source));
      return { body, mail };
    });
  });
}

/** Makes the rules for screens apply, and those for paper not, so that the reader prints what was shown. */
function asOnScreen(css: string): string {
  return css.replace(/^@media [^{]*/gm, (condition) => condition.replace(/\bprint\b/g, "speech").replace(/\bscreen\b/g, "all"));
}

/** Makes all of a message visible on paper, which does not scroll. */
function fitToPaper({ body, mail }: Placed): void {
  const scrollers = Array.from(body.querySelectorAll<HTMLElement>("*")).filter((one) => /auto|scroll/.test(getComputedStyle(one).overflow));
  for (const one of scrollers) force(one, { overflow: "visible", height: "auto", "max-height": "none" });
  for (const details of body.querySelectorAll("details")) details.open = true;
  repairContrast(body, { isOnDark: false, hasLostColors: mail.hasLostColors });
  const room = body.clientWidth;
  const widest = room / LAYOUT_SCALE;
  const widerTables = (limit: number) =>
    Array.from(body.querySelectorAll<HTMLElement>("table:not(table table)"), (table) => ({ table, width: table.offsetWidth })).filter(({ width }) => width > limit);
  if (body.scrollWidth > widest) {
    markLongWords(body);
    wrapLines([body], widest);
    wrapLines(widerTables(widest).map(({ table }) => table), room / 4);
  }
  // A wide table shrinks alone, so that the text around it keeps its size.
  for (const { table, width } of widerTables(room)) force(table, { zoom: String(room / width) });
  let zoom = 1;
  for (let step = 0; step < 3 && body.scrollWidth > body.clientWidth; step += 1) {
    zoom *= body.clientWidth / body.scrollWidth - 0.003;
    force(body, { zoom: String(zoom) });
  }
}

/** Lets the lines and boxes wrap that are wider than `limit`. Narrower ones, such as dates in cells, stay whole. */
function wrapLines(scopes: HTMLElement[], limit: number): void {
  const wide = scopes
    .flatMap((scope) => [scope, ...scope.querySelectorAll<HTMLElement>("*")])
    .filter((one) => !one.matches("table, thead, tbody, tfoot, tr") && Math.max(one.offsetWidth, one.scrollWidth) > limit);
  for (const { one, space } of wide.map((one) => ({ one, space: getComputedStyle(one).whiteSpace }))) {
    force(one, { "max-width": "100%", "min-width": "0", "flex-wrap": "wrap" });
    if (/^pre$|nowrap/.test(space)) force(one, { "white-space": space === "nowrap" ? "normal" : "pre-wrap" });
    if (one.dataset.long !== undefined) force(one, { "overflow-wrap": "anywhere", "word-break": "normal" });
  }
}

function newFrame(className: string, title: string): HTMLIFrameElement {
  return Object.assign(document.createElement("iframe"), { className, title, inert: true });
}

/** Opens the browser's dialog for printing. */
export async function printDocument(printout: Printout): Promise<void> {
  // Some browsers print after `print` has returned, so a frame stays until the next one comes.
  document.querySelector(".print-frame")?.remove();
  const frame = newFrame("print-frame", printout.title);
  const target = await new Promise<Document>((resolve) => {
    openFrame(frame, resolve);
    document.body.append(frame);
  });
  target.title = printout.title;
  const placed = write(target.body, target, printout);
  await Promise.all(placed.map(({ body }) => decoded(body)));
  placed.forEach(fitToPaper);
  frame.contentWindow?.print();
}

function decoded(body: HTMLElement): Promise<unknown> {
  const images = Array.from(body.querySelectorAll<HTMLImageElement>("img[src]"));
  return Promise.allSettled(images.map((image) => image.decode()));
}

interface Sheet {
  frame: HTMLIFrameElement;
  target?: Document;
  /** Takes a printout that has only plain text. */
  text: HTMLElement;
}

/** What the browser's own command prints in place of the page. The last one counts. */
const offers: (() => Printout)[] = [];
/** That command leaves no time to open a frame, so one waits. */
let sheet: Sheet | undefined;

/** Lets the browser's own command print these messages in place of the page. Returns how to end that. */
export function offerForPrinting(printout: () => Printout): () => void {
  if (!sheet) {
    const text = Object.assign(document.createElement("div"), { className: "print-sheet" });
    text.attachShadow({ mode: "open" });
    const made: Sheet = (sheet = { frame: newFrame("print-sheet", ""), text });
    made.frame.ariaHidden = "true";
    openFrame(made.frame, (target) => (made.target = target));
    document.body.append(made.frame, text);
    addEventListener("beforeprint", fillSheet);
    addEventListener("afterprint", clearSheet);
  }
  offers.push(printout);
  return () => void offers.splice(offers.indexOf(printout), 1);
}

function fillSheet(): void {
  clearSheet();
  const printout = offers.at(-1)?.();
  if (!printout || !sheet?.target || !sheet.text.shadowRoot) return;
  const { frame, text, target } = sheet;
  // Only HTML needs the frame's restrictions.
  if (printout.messages.every(({ parts }) => parts.every((part) => typeof part === "string"))) {
    write(sheet.text.shadowRoot, document, printout);
    text.classList.add("is-filled");
    return;
  }
  const isPaged = CSS.supports("column-wrap", "wrap");
  write(target.body, target, printout, `html{overflow:hidden}${isPaged ? PAGED_FRAME : ""}`).forEach(fitToPaper);
  if (isPaged) text.append(Object.assign(document.createElement("style"), { textContent: PAGED_PAGE }));
  // Text may be a little higher on paper. The last page of a paged frame has room for that.
  const height = target.documentElement.scrollHeight;
  frame.style.height = `${String(isPaged ? height : Math.ceil(height * 1.01) + 24)}px`;
  frame.classList.add("is-filled");
}

function clearSheet(): void {
  if (!sheet) return;
  for (const parent of [sheet.target?.body, sheet.text, sheet.text.shadowRoot]) parent?.replaceChildren();
  for (const element of [sheet.frame, sheet.text]) element.classList.remove("is-filled");
  sheet.frame.style.height = "";
}
