// Buttons.

import type { IconNode } from "lucide";
import type { ButtonHTMLAttributes, Ref } from "preact";
import { classes, Icon } from "./icon";

export type Variant = "primary" | "danger" | "plain";

interface CommonProps extends Omit<ButtonHTMLAttributes<HTMLButtonElement>, "class" | "ref"> {
  class?: string;
  small?: boolean;
  buttonRef?: Ref<HTMLButtonElement>;
}

interface ButtonProps extends CommonProps {
  variant?: Variant;
  icon?: IconNode;
  /** Shows a spinner and ignores clicks. Unlike `disabled`, it keeps the focus. */
  busy?: boolean;
  /** Makes it a link, which takes no attributes of a button. */
  href?: string;
  target?: "_blank";
  download?: string;
}

export function Button({ variant, small, icon, busy, href, target, download, buttonRef, children, ...rest }: ButtonProps) {
  const names = classes("button", variant, small && "compact", rest.class);
  const content = (
    <>
      {busy ? <span class="spinner-ring" /> : icon && <Icon icon={icon} size={16} />}
      {children}
    </>
  );
  if (href !== undefined) {
    return (
      <a class={names} href={href} target={target} download={download} rel="noopener noreferrer">
        {content}
      </a>
    );
  }
  const whileBusy = busy && { "aria-disabled": true, onClick: (event: Event) => event.preventDefault() };
  return (
    <button type="button" {...rest} {...whileBusy} class={names} ref={buttonRef}>
      {content}
    </button>
  );
}

interface IconButtonProps extends CommonProps {
  icon: IconNode;
  label: string;
  shortcut?: string;
  pressed?: boolean;
}

export function IconButton({ icon, label, shortcut, pressed, small, buttonRef, ...rest }: IconButtonProps) {
  return (
    <button
      type="button"
      aria-label={label}
      aria-pressed={pressed}
      title={shortcut ? `${label} (${keyNames(shortcut).flat().join(" ")})` : label}
      {...rest}
      class={classes("icon-button", small && "compact", rest.class)}
      ref={buttonRef}
    >
      <Icon icon={icon} size={small ? 16 : 18} />
    </button>
  );
}

/** The main action of a page on a phone. */
export function Fab({ icon, label, onClick }: { icon: IconNode; label: string; onClick: () => unknown }) {
  return (
    <button type="button" class="fab phone-only no-print" aria-label={label} onClick={onClick}>
      <Icon icon={icon} size={24} />
    </button>
  );
}

/** Returns the caps of the keys of each stroke in a shortcut. */
function keyNames(keys: string): string[][] {
  const mod = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘" : "Ctrl";
  const caps: Record<string, string> = { Mod: mod, Escape: "Esc", ArrowUp: "↑", ArrowDown: "↓", ArrowLeft: "←", ArrowRight: "→" };
  const strokes = keys.split(" ").map((stroke) => (/^[A-Z]$/.test(stroke) ? `Shift+${stroke}` : stroke));
  return strokes.map((stroke) => stroke.split(/\+(?=.)/).map((key) => caps[key] ?? key));
}

export function Kbd({ keys }: { keys: string }) {
  return (
    <span class="keys">
      {keyNames(keys).map((stroke) => (
        <kbd>{stroke.join(" + ")}</kbd>
      ))}
    </span>
  );
}
