// Input for a frame in WebKit, which runs no listener on the nodes of a frame without scripts, not even those of the
// page (WebKit bug 218086). It does run the page's observers.

import { force } from "./frame";

const FOCUS_CHECK_MS = 150;
/** Animation frames would come too late for the next key on a busy machine. */
const PRESS_CHECK_MS = 15;

/** Reports presses on these elements. Each gets a `details`, which a press opens without a script. */
export function watchPresses(body: HTMLElement, elements: HTMLElement[], press: (element: HTMLElement) => void, signal: AbortSignal): void {
  addSwitches(elements);
  const observer = new MutationObserver((records) => {
    for (const details of body.querySelectorAll<HTMLDetailsElement>("details[data-switch][open]")) {
      details.open = false;
      const element = details.closest<HTMLElement>("a[data-watched]") ?? details.querySelector<HTMLElement>("img[data-watched]");
      if (element && records.some(({ target }) => target === details)) press(element);
    }
  });
  observer.observe(body, { subtree: true, attributeFilter: ["open"] });
  signal.addEventListener("abort", () => observer.disconnect());
}

function addSwitches(elements: HTMLElement[]): void {
  const bare = elements.filter((element) => !("watched" in element.dataset));
  const boxes = new Set(bare.filter((element) => getComputedStyle(element).display !== "inline"));
  for (const element of bare) addSwitch(element, boxes.has(element));
}

/** The innermost control takes a press, so the switch is within a link, and around a picture. */
function addSwitch(element: HTMLElement, isBox: boolean): void {
  const details = element.ownerDocument.createElement("details");
  const summary = details.appendChild(element.ownerDocument.createElement("summary"));
  details.dataset.switch = "";
  element.dataset.watched = "";
  element.tabIndex = -1;
  if (element.localName === "img") {
    element.replaceWith(details);
    summary.append(element);
    return;
  }
  while (element.firstChild) summary.append(element.firstChild);
  element.append(details);
  if (!isBox) return;
  // The switch also covers the padding of a link that looks like a button.
  details.dataset.switch = "box";
  force(element, { position: "relative" });
}

function removeSwitch(element: HTMLElement): void {
  if (!("watched" in element.dataset)) return;
  delete element.dataset.watched;
  const details = element.localName === "img" ? element.closest("[data-switch]") : element.querySelector(":scope > [data-switch]");
  const summary = details?.firstChild;
  while (summary?.firstChild) details?.before(summary.firstChild);
  details?.remove();
}

/**
 * Returns a function that takes the switches out of the selection while that can be copied, and puts the others back. In
 * a copy, WebKit would break the line at a switch, and extend its link over all the text before it.
 */
export function spareSelection(target: Document, elements: HTMLElement[]): (canCopy: boolean) => void {
  let handled: unknown[] = [];
  return (canCopy) => {
    const selection = target.getSelection();
    const range = canCopy && selection?.isCollapsed === false ? selection.getRangeAt(0) : undefined;
    const ends = [range?.startContainer, range?.startOffset, range?.endContainer, range?.endOffset];
    if (!selection || ends.every((part, at) => part === handled[at])) return;
    handled = ends;
    const { anchorNode, anchorOffset, focusNode, focusOffset } = selection;
    const selected = new Set(elements.filter((element) => range?.intersectsNode(element)));
    addSwitches(elements.filter((element) => !selected.has(element)));
    for (const element of selected) removeSwitch(element);
    // An end of the selection does not follow its text to another parent.
    if (!range) return;
    if (anchorNode?.nodeType === Node.TEXT_NODE && selection.anchorNode !== anchorNode && selection.focusNode) {
      selection.setBaseAndExtent(anchorNode, anchorOffset, selection.focusNode, selection.focusOffset);
    }
    if (focusNode?.nodeType === Node.TEXT_NODE && selection.focusNode !== focusNode) selection.extend(focusNode, focusOffset);
  };
}

/**
 * Moves the focus from the frame to the element around it after each click, so that the page gets the keys. Between
 * presses, `onCheck` learns whether the frame has the focus.
 */
export function returnFocus(frame: HTMLIFrameElement, target: Document, onCheck: (hasFocus: boolean) => void, signal: AbortSignal): void {
  const around = frame.parentElement;
  let isTabbing = false;
  let isFollowing = false;
  /** `tabbedTo` is undefined after a press. The Tab key must reach the links of the message, and leave it again. */
  const follow = (tabbedTo: Element | null | undefined) => {
    isFollowing = !signal.aborted && document.activeElement === frame;
    if (!isFollowing) return onCheck(false);
    const { activeElement: focused, documentElement: root } = target;
    const isPressed = root.matches(":active");
    if (!isPressed) onCheck(true);
    // A short click ends between two checks.
    const wasPressed = tabbedTo === undefined || isPressed || (focused !== tabbedTo && !focused?.matches(":focus-visible"));
    // The browser copies a selection only from the frame that has the focus.
    isFollowing = !wasPressed || isPressed || target.getSelection()?.isCollapsed === false;
    if (isFollowing) setTimeout(() => follow(wasPressed ? undefined : focused), PRESS_CHECK_MS);
    else around?.focus({ preventScroll: true });
  };
  const begin = () => {
    if (isFollowing) return;
    isFollowing = true;
    const hasTabbed = isTabbing;
    setTimeout(() => follow(hasTabbed ? target.activeElement : undefined));
  };
  const onKey = (event: KeyboardEvent) => {
    isTabbing = event.key === "Tab";
    setTimeout(() => (isTabbing = false));
  };
  addEventListener("blur", begin, { signal });
  // The page gets no event if it did not have the focus before, as after a click from another window or frame.
  const timer = setInterval(() => document.activeElement === frame && begin(), FOCUS_CHECK_MS);
  signal.addEventListener("abort", () => clearInterval(timer));
  addEventListener("keydown", onKey, { signal, capture: true });
}
