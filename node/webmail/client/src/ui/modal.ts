// What dialogs, sheets and the drawer share: a modal `<dialog>`, and the handling of focus.

import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

const FIELDS = "input:not([type=hidden], :disabled), textarea:not(:disabled), select:not(:disabled), [contenteditable=true]";

const modals: HTMLDialogElement[] = [];
let toastHost: HTMLElement | undefined;

/** Returns the element for toasts. A modal dialog makes all else inert, so the element moves into the topmost one. */
export function placeToastHost(): HTMLElement {
  toastHost ??= document.createElement("div");
  const parent = modals.filter((modal) => !modal.matches(".popover")).at(-1) ?? document.body;
  if (toastHost.parentNode !== parent) parent.append(toastHost);
  return toastHost;
}

/** Focuses the element that asks for it, or else the first field, or else the container. */
export function focusInside(container: HTMLElement): void {
  const wanted = container.querySelector<HTMLElement>("[autofocus]") ?? container.querySelector<HTMLElement>(FIELDS);
  (wanted ?? container).focus({ preventScroll: true });
}

/** Returns the focus to `previous`, unless it has moved to something outside `layer` in the meantime. */
export function returnFocus(previous: Element | null, layer: HTMLElement): void {
  const { activeElement } = document;
  if (activeElement !== document.body && !layer.contains(activeElement)) return;
  const isThere = previous instanceof HTMLElement && previous.isConnected && previous !== document.body;
  (isThere ? previous : document.querySelector("main"))?.focus({ preventScroll: true });
}

interface ModalOptions {
  isOpen: boolean;
  onClose: () => unknown;
  /** Whether a click beside the dialog closes it. */
  isLight: boolean;
}

/** Shows a `<dialog>` as modal. Escape and a phone's Back call `onClose`, and the caller decides whether it closes. */
export function useModal(ref: RefObject<HTMLDialogElement | null>, options: ModalOptions): void {
  const latest = useRef(options);
  latest.current = options;
  useLayoutEffect(() => {
    const dialog = ref.current;
    if (!dialog || !options.isOpen) return;
    const previous = document.activeElement;
    const listening = new AbortController();
    const on = <Type extends keyof HTMLElementEventMap>(type: Type, listener: (event: HTMLElementEventMap[Type]) => unknown) =>
      dialog.addEventListener(type, listener, { signal: listening.signal });
    const close = (event: Event) => {
      event.preventDefault();
      latest.current.onClose();
    };
    // The backdrop's events have the dialog as their target. A drag that only ends there must not close it.
    let isPressedBeside = false;
    on("pointerdown", (event) => (isPressedBeside = event.target === dialog && latest.current.isLight));
    on("click", (event) => isPressedBeside && event.target === dialog && close(event));
    on("contextmenu", (event) => isPressedBeside && event.target === dialog && close(event));
    // A file input sends `cancel` too.
    on("cancel", (event) => event.target === dialog && close(event));
    // The browser closes a dialog at the second Escape, even if the first was refused.
    on("close", () => dialog.open || dialog.showModal());
    on("keydown", (event) => event.key === "Escape" && event.stopPropagation());
    dialog.showModal();
    modals.push(dialog);
    placeToastHost();
    focusInside(dialog);
    return () => {
      listening.abort();
      modals.splice(modals.indexOf(dialog), 1);
      placeToastHost();
      dialog.close();
      returnFocus(previous, dialog);
    };
  }, [options.isOpen]);
}
