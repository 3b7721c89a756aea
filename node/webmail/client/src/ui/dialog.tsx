// Modal dialogs, as components and as functions that return the user's answer.

import { signal } from "@preact/signals";
import { X } from "lucide";
import type { ComponentChildren } from "preact";
import { useId, useRef } from "preact/hooks";
import { t } from "../core";
import { IconButton } from "./button";
import { classes } from "./icon";
import { useModal } from "./modal";

interface DialogProps {
  title: string;
  onClose: () => unknown;
  size?: "small" | "medium" | "large";
  footer?: ComponentChildren;
  /** Makes the dialog a form, which a click beside it does not close. */
  onSubmit?: () => unknown;
  class?: string;
  children?: ComponentChildren;
}

export function Dialog({ title, onClose, size = "medium", footer, onSubmit, children, ...rest }: DialogProps) {
  const ref = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  useModal(ref, { isOpen: true, onClose, isLight: !onSubmit });
  const submit = (event: Event) => {
    event.preventDefault();
    event.stopPropagation();
    onSubmit?.();
  };
  const Frame = onSubmit ? "form" : "div";
  return (
    <dialog ref={ref} class={classes("dialog", `dialog-${size}`, rest.class)} aria-labelledby={titleId} tabIndex={-1}>
      <Frame class="dialog-frame" onSubmit={onSubmit && submit}>
        <div class="dialog-head">
          <h2 id={titleId}>{title}</h2>
          <IconButton icon={X} label={t("Close")} onClick={onClose} />
        </div>
        {children && <div class="dialog-body">{children}</div>}
        {footer && <div class="dialog-foot">{footer}</div>}
      </Frame>
    </dialog>
  );
}

const shown = signal<{ key: number; Content: () => ComponentChildren }[]>([]);
let lastKey = 0;

/** Shows what `render` returns until it calls `close`. `render` is a component, so it may use hooks and signals. */
export function showDialog<T>(render: (close: (value?: T) => void) => ComponentChildren): Promise<T | undefined> {
  return new Promise((resolve) => {
    const key = ++lastKey;
    const close = (value?: T) => {
      shown.value = shown.value.filter((dialog) => dialog.key !== key);
      // Preact renders in a microtask, which the line above has queued. So the caller goes on with the focus returned.
      queueMicrotask(() => resolve(value));
    };
    shown.value = [...shown.value, { key, Content: () => render(close) }];
  });
}

/** Renders the dialogs of `showDialog`. */
export function DialogHost() {
  return (
    <>
      {shown.value.map(({ key, Content }) => (
        <Content key={key} />
      ))}
    </>
  );
}
