// Menus, below a button or at the pointer.

import { Check, ChevronDown, Ellipsis, type IconNode } from "lucide";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Button, IconButton, type Variant } from "./button";
import { showDialog } from "./dialog";
import { classes, Icon } from "./icon";
import { type Anchor, Popover } from "./popover";

interface Action {
  label: string;
  icon?: IconNode;
  run?: () => unknown;
  href?: string;
  /** A shortcut or a detail, at the end of the line. */
  hint?: string;
  checked?: boolean;
  danger?: boolean;
  disabled?: boolean;
}

export type MenuItem = Action | { heading: string } | "separator" | false | null | undefined;

/** Moves the focus by the arrow keys, Home, End and an item's first letter. */
function moveFocus(menu: HTMLElement, event: KeyboardEvent): void {
  const items = [...menu.querySelectorAll<HTMLElement>(".menu-item:not(:disabled)")];
  const at = items.findIndex((item) => item === document.activeElement);
  const following = [...items.slice(at + 1), ...items.slice(0, at + 1)];
  const byKey: Record<string, HTMLElement | undefined> = {
    ArrowDown: following[0],
    ArrowUp: items.at(Math.max(at, 0) - 1),
    Home: items[0],
    End: items.at(-1),
  };
  const isLetter = /^\S$/.test(event.key) && !event.ctrlKey && !event.metaKey;
  const next = isLetter ? following.find((item) => item.textContent.toLowerCase().startsWith(event.key.toLowerCase())) : byKey[event.key];
  if (!next) return;
  event.preventDefault();
  next.focus();
}

function Item({ action, isFirst, hasIcons, choose }: { action: Action; isFirst: boolean; hasIcons: boolean; choose: () => void }) {
  const { label, icon, href, hint, checked, danger, disabled } = action;
  const shared = {
    class: classes("menu-item", danger && "danger"),
    role: checked === undefined ? "menuitem" : "menuitemcheckbox",
    "aria-checked": checked,
    tabIndex: isFirst ? 0 : -1,
    autofocus: isFirst,
    onClick: choose,
    onPointerMove: (event: { currentTarget: HTMLElement }) => event.currentTarget.focus({ preventScroll: true }),
  } as const;
  const content = (
    <>
      {icon ? <Icon icon={icon} size={16} /> : hasIcons && <span class="menu-gap" />}
      <span class="truncate">{label}</span>
      {/* A hint that is only a shortcut would become part of the item's name. */}
      {hint && <span class="menu-hint" aria-hidden={hint.length <= 3}>{hint}</span>}
      {checked && <Icon icon={Check} size={16} class="menu-check" />}
    </>
  );
  if (href && !disabled) return <a {...shared} role="menuitem" href={href}>{content}</a>;
  return <button {...shared} type="button" disabled={disabled}>{content}</button>;
}

/** Shows a menu and runs the chosen item, after the focus has returned. `head` stands above the items. */
export function openMenu(anchor: Anchor, items: MenuItem[], label: string, head?: ComponentChildren): void {
  void showMenu(anchor, items, label, head);
}

async function showMenu(anchor: Anchor, items: MenuItem[], label: string, head?: ComponentChildren): Promise<void> {
  const present = items.filter((item) => item !== false && item !== null && item !== undefined);
  const isNeeded = (at: number) => at > 0 && present[at + 1] !== undefined && present[at + 1] !== "separator";
  const shown = present.filter((item, at) => item !== "separator" || isNeeded(at));
  const actions = shown.filter((item) => item !== "separator" && "label" in item);
  const first = actions.find((action) => !action.disabled);
  const hasIcons = actions.some((action) => action.icon);
  const chosen = await showDialog<Action>((close) => {
    const onKeyDown = (event: KeyboardEvent & { currentTarget: HTMLElement }) => {
      if (event.key !== "Tab") return moveFocus(event.currentTarget, event);
      event.preventDefault();
      close();
    };
    return (
      <Popover anchor={anchor} label={label} onClose={() => close()} class="menu" modal>
        {head}
        <div role="menu" aria-label={label} onKeyDown={onKeyDown}>
          {shown.map((item) => {
            if (item === "separator") return <hr />;
            if ("heading" in item) return <div class="menu-heading" role="presentation">{item.heading}</div>;
            // A link must stay in the page until the browser has followed it.
            const choose = () => (item.href ? void setTimeout(() => close(item)) : close(item));
            return <Item action={item} isFirst={item === first} hasIcons={hasIcons} choose={choose} />;
          })}
        </div>
      </Popover>
    );
  });
  chosen?.run?.();
}

interface MenuProps {
  label: string;
  items: MenuItem[] | (() => MenuItem[]);
  icon?: IconNode;
  /** The button's visible text. Without it, the button is an icon. */
  text?: ComponentChildren;
  variant?: Variant;
  small?: boolean;
  disabled?: boolean;
  class?: string;
}

export function Menu({ label, items, icon, text, variant, ...rest }: MenuProps) {
  const [isOpen, setOpen] = useState(false);
  const onClick = (event: Event & { currentTarget: HTMLElement }) => {
    event.stopPropagation();
    setOpen(true);
    void showMenu(event.currentTarget, typeof items === "function" ? items() : items, label).finally(() => setOpen(false));
  };
  const shared = { ...rest, onClick, "aria-haspopup": "menu", "aria-expanded": isOpen } as const;
  if (text === undefined) return <IconButton {...shared} icon={icon ?? Ellipsis} label={label} />;
  return (
    <Button {...shared} icon={icon} variant={variant} title={label}>
      {text}
      <Icon icon={ChevronDown} size={14} />
    </Button>
  );
}
