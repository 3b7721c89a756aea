// Takes over the links and pictures of a message in its frame, and passes the frame's keys to the page.

import { handleKey } from "../core";
import { showInertLink } from "./InertLink";
import { linkTarget, openLink } from "./urls";
import { returnFocus, spareSelection, watchPresses } from "./webkit";

export interface Handlers {
  onMailto: (url: string) => void;
  onPicture: ((source: string) => void) | undefined;
  /** Shows an element that may be folded away, before it is scrolled to. */
  reveal: (element: Element) => void;
}

const PICTURES = 'img:is([data-source^="cid:"], [src^="data:"]):not(a[href] *, a[data-link] *)';
/** What needs the page. A browser opens the other links by itself. */
const PRESSABLE = 'a[href^="#"], a[href^="mailto:"], a[data-link], img[data-opens]';
/** A picture that states a smaller width is an icon or a spacer. */
const ICON_PIXELS = 48;

/** Handles the input for the present content of the frame. Returns how to stop. */
export function listen(frame: HTMLIFrameElement, target: Document, handlers: Handlers): () => void {
  const stop = new AbortController();
  const { signal } = stop;
  const { body } = target;
  for (const picture of handlers.onPicture ? body.querySelectorAll<HTMLElement>(PICTURES) : []) {
    if (!(parseInt(picture.getAttribute("width") ?? "") < ICON_PIXELS)) picture.dataset.opens = "";
  }
  for (const element of body.querySelectorAll<HTMLElement>("a[data-link], img[data-opens]")) {
    Object.assign(element, { tabIndex: 0, role: "button" });
  }
  const press = (element: HTMLElement) => activate(element, handlers);
  if (!runsListeners(target)) {
    const pressable = Array.from(body.querySelectorAll<HTMLElement>(PRESSABLE));
    watchPresses(body, pressable, press, signal);
    returnFocus(frame, target, spareSelection(target, pressable), signal);
    return () => stop.abort();
  }
  const take = (event: Event, selector: string) => {
    const path = event.composedPath();
    const element = Array.from(body.querySelectorAll<HTMLElement>(selector)).find((one) => path.includes(one));
    if (!element) return;
    event.preventDefault();
    press(element);
  };
  const onKey = (event: KeyboardEvent) => {
    if (event.key === "Enter" || event.key === " ") take(event, "a[data-link], img[data-opens]");
    handleKey(event);
  };
  target.addEventListener("click", (event) => take(event, `${PRESSABLE}, a[href]:not([href^="tel:"])`), { signal });
  target.addEventListener("keydown", onKey, { signal });
  return () => stop.abort();
}

function runsListeners(target: Document): boolean {
  let hasRun = false;
  const probe = target.createElement("span");
  probe.addEventListener("probe", () => (hasRun = true));
  probe.dispatchEvent(new Event("probe"));
  return hasRun;
}

function activate(element: HTMLElement, { onMailto, onPicture, reveal }: Handlers): void {
  const { link, source } = element.dataset;
  const given = element.getAttribute("href") ?? "";
  const url = linkTarget(given);
  if (element.localName === "img") onPicture?.(source ?? element.getAttribute("src") ?? "");
  else if (link !== undefined) showInertLink(link);
  else if (url?.startsWith("mailto:")) onMailto(url);
  else if (url !== null) openLink(url);
  else {
    const place = anchorOf(element.ownerDocument, given.slice(1));
    if (place) reveal(place);
    // The frame gets its new height in the next animation frame.
    requestAnimationFrame(() => requestAnimationFrame(() => place?.scrollIntoView()));
  }
}

/** Finds the element that a fragment names, as browsers do. */
function anchorOf(target: Document, name: string): Element | null {
  try {
    return target.getElementById(name) ?? target.getElementById(decodeURIComponent(name)) ?? (/^(top)?$/i.test(name) ? target.body : null);
  } catch {
    return null;
  }
}
