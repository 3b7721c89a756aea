// Puts a sanitized message into the frame's document, and fits it to the frame's width.

import { emptyMarkup } from "./purify";
import type { SafeMail } from "./sanitize";
import { fitTables } from "./tables";

/** No scripts, forms or navigation of the page. */
const SANDBOX = "allow-same-origin allow-popups allow-popups-to-escape-sandbox allow-modals";
/** No scripts and no network. The policy of the page applies too. */
const POLICY = "default-src 'none'; img-src blob: data:; style-src 'unsafe-inline'; base-uri 'none'; form-action 'none'";

/** A message that needs no smaller scale than this keeps its layout. */
export const LAYOUT_SCALE = 0.8;
/** What is still too wide at this scale scrolls sideways. */
const SMALLEST_SCALE = 0.6;

/** Stands for a missing image that has no text, for which a browser would draw a box that cannot shrink. */
const BLANK = "data:image/gif;base64,R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7";

/** The defaults, which a message may override. */
export const BASE_CSS = `
body{margin:0;color:#16201f;overflow-wrap:break-word;
  font:14px/1.45 system-ui,-apple-system,"Segoe UI",Roboto,"Noto Sans","PingFang SC","Microsoft YaHei",sans-serif}
:where(body>:first-child){margin-top:0}
a:where([href],[data-link]){color:#0b62c4}
a:where([data-link]){text-decoration:underline dotted;cursor:pointer}
img[data-opens]{cursor:zoom-in}
img{max-width:100%}
img:where(:not([src])){display:inline-block;overflow:hidden;font-size:12px;line-height:1.2}
img:not([src],[alt]:not([alt=""])){content:url(${BLANK})}
img:where(:not([src],[alt]:not([alt=""]),[height])){height:1px}
pre{white-space:pre-wrap}
blockquote:where([type=cite]){margin:.5em 0;padding-inline-start:12px;border-inline-start:2px solid #8a959b}
body[data-reflow] *{max-width:100%!important;min-width:0!important;box-sizing:border-box;text-wrap-mode:wrap!important}
body[data-reflow] :is(table,td,th,col,div):not([width$="%"],[style*="width: 100%"],[data-wide]){width:auto!important}
body[data-reflow] [data-wide]{width:100%!important}
body[data-reflow] img:not([src]){max-height:32px;aspect-ratio:auto!important}
body[data-reflow] img[alt]:not([src],[alt=""]){width:auto!important;max-height:none;height:auto!important}
body[data-reflow] img[hspace]{margin-inline:0}
body[data-reflow] table{table-layout:auto!important}
body[data-reflow] :is(table,p,div)[style*="margin-left"]:not([style*="margin-left: auto"]){margin-left:0!important}
body[data-reflow] :is(blockquote,dd){margin-inline:10px 0!important}
body[data-reflow] [data-long]{overflow-wrap:anywhere!important}
body[data-reflow] :is(td,th)[data-prose]{min-width:12em!important}
body[data-reflow] [data-scrolls]{display:block!important;overflow-x:auto!important;contain:inline-size;clear:both}
body[data-reflow] [data-scrolls] table{max-width:none!important}
body[data-reflow] [data-scrolls] :is(td,th){padding-inline:6px!important}
body[data-reflow=stack] :is(table,tbody,tr,td):is([data-stack],[data-stack]>*){display:block!important;
  width:auto!important;height:auto!important;float:none!important}
@media (max-width:480px){table:is([align=left],[align=right]){float:none}}
[data-switch],[data-switch]>summary{all:unset!important}
[data-switch]{display:contents!important}
[data-switch]::details-content{display:none!important}
[data-switch]>summary::-webkit-details-marker{display:none!important}
[data-switch]>summary:focus-visible{outline:auto!important}
[data-switch=box]>summary::after{content:"";position:absolute;inset:0}
[data-folded]{display:none!important}
`;

/**
 * Gives a frame an empty document that runs and requests nothing. It has no URL, because the page may load no frame
 * from the server: an error page would have no policy. A frame that moves in the page gets a new document.
 */
export function openFrame(frame: HTMLIFrameElement, onDocument: (target: Document) => void): void {
  let known: Document | undefined;
  frame.addEventListener("load", () => {
    const target = frame.contentDocument;
    if (target?.URL !== "about:srcdoc" || target === known) return;
    known = target;
    // A policy stays in force when its element is removed.
    const policy = { httpEquiv: "Content-Security-Policy", content: POLICY };
    target.head.append(Object.assign(target.createElement("meta"), policy));
    onDocument(target);
  });
  frame.setAttribute("sandbox", SANDBOX);
  Object.assign(frame, { srcdoc: emptyMarkup() });
}

/** Returns the elements that show a message in this document: its style sheet and its body. */
export function mailElements(target: Document, mail: SafeMail): [HTMLStyleElement, HTMLElement] {
  const style = target.createElement("style");
  style.textContent = BASE_CSS + mail.css;
  const body = target.createElement("body");
  for (const { name, value } of mail.body.attributes) body.setAttribute(name, value);
  for (const child of mail.body.childNodes) body.append(target.importNode(child, true));
  force(body, { display: "flow-root", height: "auto", "min-height": "0", "max-height": "none", margin: "0" });
  force(body, { width: "auto", "min-width": "0", overflow: "visible", "box-sizing": "border-box" });
  return [style, body];
}

/** Replaces the content of the frame's document. */
export function fill(target: Document, mail: SafeMail): void {
  const [style, body] = mailElements(target, mail);
  target.head.replaceChildren(style);
  target.body.replaceWith(body);
  const root = target.documentElement;
  root.removeAttribute("style");
  root.lang = body.lang;
  force(root, { display: "block", height: "auto", "min-height": "0", margin: "0", overflow: "auto hidden" });
  force(root, { width: "auto", "min-width": "0", "-webkit-text-size-adjust": "100%" });
}

/** Sets declarations that no style sheet of a message can override. */
export function force(element: HTMLElement, declarations: Record<string, string>): void {
  for (const [name, value] of Object.entries(declarations)) element.style.setProperty(name, value, "important");
}

/** Makes a wide message fit: by a smaller scale, then by narrower tables, which may scroll or stack their columns. */
export function fitWidth({ body, documentElement: root }: Document): void {
  const scale = () => root.clientWidth / root.scrollWidth;
  body.style.zoom = "";
  delete body.dataset.reflow;
  if (root.clientWidth === 0) return;
  if (scale() < LAYOUT_SCALE) {
    const wide = Array.from(body.querySelectorAll("table")).filter((table) => table.offsetWidth >= root.clientWidth);
    for (const table of wide) table.dataset.wide = "";
    markLongWords(body);
    body.dataset.reflow = "narrow";
    if (fitTables(body, () => scale() < LAYOUT_SCALE)) body.dataset.reflow = "stack";
  }
  let zoom = 1;
  // Margins in percent grow with the room that a smaller scale gives, so one step may not suffice.
  for (let step = 0; step < 3 && scale() < 1; step += 1) {
    zoom = Math.max(SMALLEST_SCALE, zoom * scale() - 0.003);
    body.style.zoom = String(zoom);
  }
}

/** Lets words break that are wider than a phone. Other words must not, or narrow columns would shrink to a letter. */
export function markLongWords(body: HTMLElement): void {
  const walker = body.ownerDocument.createTreeWalker(body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const { nodeValue, parentElement } = walker.currentNode;
    if (parentElement && /[^ \t\n]{24}/.test(nodeValue ?? "")) parentElement.dataset.long = "";
  }
}
