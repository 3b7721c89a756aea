// A panel beside the element that has opened it. On a phone it is a sheet at the bottom.

import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { isPhone } from "../core";
import { classes } from "./icon";
import { focusInside, returnFocus, useModal } from "./modal";
import { place } from "./placement";

export type Anchor = Element | DOMRect | { x: number; y: number };

interface PopoverProps {
  anchor: Anchor;
  label: string;
  onClose: () => unknown;
  class?: string;
  /** Makes the rest of the page inert, as it always is on a phone. */
  modal?: boolean;
  children?: ComponentChildren;
}

/** Keeps `panel` at its anchor while sizes change. Returns a function that ends this. */
function keepPlaced(panel: HTMLElement, anchor: Anchor): () => void {
  const update = () => {
    if (anchor instanceof Element && !anchor.isConnected) return;
    const box = rectangleOf(anchor instanceof Element ? anchor.getBoundingClientRect() : anchor);
    const size = { width: panel.offsetWidth, height: panel.offsetHeight };
    const { left, top } = place(box, size, { width: innerWidth, height: innerHeight });
    panel.style.setProperty("--left", `${left}px`);
    panel.style.setProperty("--above", `${top}px`);
  };
  update();
  const observer = new ResizeObserver(update);
  observer.observe(panel);
  observer.observe(document.body);
  return () => observer.disconnect();
}

function rectangleOf({ x, y, width = 0, height = 0 }: { x: number; y: number; width?: number; height?: number }) {
  return { x, y, width, height };
}

export function Popover({ anchor, label, onClose, modal, children, ...rest }: PopoverProps) {
  const ref = useRef<HTMLDialogElement>(null);
  const latest = useRef({ anchor, onClose });
  latest.current = { anchor, onClose };
  const isModal = Boolean(modal) || isPhone.value;
  useModal(ref, { isOpen: isModal, onClose, isLight: true });

  useLayoutEffect(() => {
    const panel = ref.current;
    if (!panel || isModal) return;
    const previous = document.activeElement;
    const closeIfOutside = ({ target }: Event) => {
      const { anchor, onClose } = latest.current;
      if (!(target instanceof Element) || panel.contains(target) || (anchor instanceof Element && anchor.contains(target))) return;
      // A menu or a dialog that the popover has opened belongs to it.
      if (target.closest("dialog:modal")?.contains(panel) !== false) onClose();
    };
    panel.showPopover();
    focusInside(panel);
    document.addEventListener("pointerdown", closeIfOutside, true);
    document.addEventListener("keyup", closeIfTabbed, true);
    function closeIfTabbed(event: KeyboardEvent) {
      if (event.key === "Tab") closeIfOutside(event);
    }
    return () => {
      document.removeEventListener("pointerdown", closeIfOutside, true);
      document.removeEventListener("keyup", closeIfTabbed, true);
      returnFocus(previous, panel);
    };
  }, [isModal]);

  useLayoutEffect(() => (ref.current ? keepPlaced(ref.current, anchor) : undefined), [anchor, isModal]);

  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "Escape" || event.defaultPrevented || event.isComposing) return;
    event.preventDefault();
    event.stopPropagation();
    onClose();
  };
  return (
    <dialog ref={ref} class="popover" popover={isModal ? undefined : "manual"} aria-label={label} tabIndex={-1} onKeyDown={onKeyDown}>
      <div class={classes("popover-body", rest.class)}>{children}</div>
    </dialog>
  );
}
