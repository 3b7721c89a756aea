// The frame of a page: its sidebar, which is a drawer on a phone, and its main area.

import { computed, signal } from "@preact/signals";
import { type IconNode, X } from "lucide";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { formatNumber, isPhone, route, start, t } from "../core";
import { IconButton } from "./button";
import { Icon } from "./icon";
import { useModal } from "./modal";

const isDrawerOpen = signal(false);
const fullScreenViews = signal(0);

/** Whether the top bar and the tabs are hidden. */
export const isFullScreen = computed(() => isPhone.value && fullScreenViews.value > 0);

export function openDrawer(): void {
  isDrawerOpen.value = true;
}

export function closeDrawer(): void {
  isDrawerOpen.value = false;
}

/** Gives a view the whole screen of a phone. The view needs its own Back button. */
export function useFullScreen(isActive = true): void {
  useLayoutEffect(() => {
    if (!isActive) return;
    fullScreenViews.value++;
    return () => fullScreenViews.value--;
  }, [isActive]);
}

/** The logo and the name of the company. */
export function Brand() {
  const { name, logo } = start.brand;
  return (
    <a class="brand" href="#/">
      <img src={logo ?? "/mail/icon.svg"} alt="" />
      <bdi class="truncate">{name}</bdi>
    </a>
  );
}

function Drawer({ children }: { children: ComponentChildren }) {
  const ref = useRef<HTMLDialogElement>(null);
  useModal(ref, { isOpen: isDrawerOpen.value, onClose: closeDrawer, isLight: true });
  useLayoutEffect(() => route.subscribe(closeDrawer), []);
  // A link to the current place changes no route.
  const onClick = ({ target }: Event) => target instanceof Element && target.closest("a[href]") && closeDrawer();
  return (
    <dialog ref={ref} class="drawer" aria-label={t("Menu")} tabIndex={-1} onClick={onClick}>
      <div class="drawer-frame" tabIndex={-1} autofocus>
        <div class="drawer-head">
          <Brand />
          <IconButton icon={X} label={t("Close")} onClick={closeDrawer} />
        </div>
        <div class="sidebar">{children}</div>
      </div>
    </dialog>
  );
}

export function Workspace({ sidebar, children }: { sidebar: ComponentChildren; children?: ComponentChildren }) {
  return (
    <div class="workspace">
      {isPhone.value ? <Drawer>{sidebar}</Drawer> : <aside class="sidebar no-print" aria-label={t("Sidebar")}>{sidebar}</aside>}
      <main tabIndex={-1}>{children}</main>
    </div>
  );
}

interface NavLinkProps {
  href: string;
  icon?: IconNode;
  current?: boolean;
  count?: number;
  children: ComponentChildren;
}

export function NavLink({ href, icon, current, count, children }: NavLinkProps) {
  return (
    <a class="nav-link" href={href} aria-current={current ? "page" : undefined}>
      {icon && <Icon icon={icon} size={17} />}
      <span class="truncate">{children}</span>
      {count ? <span class="nav-count">{formatNumber(count)}</span> : null}
    </a>
  );
}
