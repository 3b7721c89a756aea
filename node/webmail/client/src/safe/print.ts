// Prints messages from a frame of their own, so that the page around them is left out.

import { force, mailElements, openFrame } from "./frame";
import { showImages, type ImageLoader } from "./images";
import type { SafeMail } from "./sanitize";

export interface PrintedMessage {
  /** The lines above the message, such as From and To. */
  fields: { label: string; value: string }[];
  /** Sanitized HTML, or plain text. */
  parts: (SafeMail | string)[];
  loadImage: ImageLoader;
}

const PRINT_CSS = `
body{margin:0;font:11pt/1.4 system-ui,sans-serif;color:#000}
h1{font-size:15pt;margin:0}
header{margin:12pt 0;padding-top:8pt;border-top:1px solid #888;font-size:10pt;break-inside:avoid;break-after:avoid}
h1,header,pre{overflow-wrap:anywhere}
pre{font:inherit;white-space:pre-wrap}
section{overflow-x:clip}
`;

/** Opens the browser's dialog for printing. */
export async function printDocument(title: string, messages: PrintedMessage[]): Promise<void> {
  // Some browsers print after `print` has returned, so a frame stays until the next one comes.
  document.querySelector(".print-frame")?.remove();
  const frame = Object.assign(document.createElement("iframe"), { className: "print-frame", title, inert: true });
  const target = await new Promise<Document>((resolve) => {
    openFrame(frame, resolve);
    document.body.append(frame);
  });
  const element = (name: string, ...children: (Node | string)[]) => {
    const made = target.createElement(name);
    made.append(...children);
    return made;
  };
  target.title = title;
  target.head.append(element("style", PRINT_CSS));
  target.body.append(element("h1", title));
  const loading: Promise<unknown>[] = [];
  for (const { fields, parts, loadImage } of messages) {
    const lines = fields.map(({ label, value }) => element("div", element("b", label), " ", element("bdi", value)));
    target.body.append(element("header", ...lines));
    for (const part of parts) {
      const section = target.body.appendChild(element("section"));
      if (typeof part === "string") {
        section.append(element("pre", part));
        continue;
      }
      // The style sheet of one message must reach neither its header nor another message.
      const [style, body] = mailElements(target, part);
      section.attachShadow({ mode: "open" }).append(style, body);
      force(body, { zoom: String(Math.min(1, body.clientWidth / body.scrollWidth)) });
      loading.push(showImages(body, part, loadImage).then(() => decoded(body)));
    }
  }
  await Promise.all(loading);
  frame.contentWindow?.print();
}

function decoded(body: HTMLElement): Promise<unknown> {
  const images = Array.from(body.querySelectorAll<HTMLImageElement>("img[src]"));
  return Promise.allSettled(images.map((image) => image.decode()));
}
