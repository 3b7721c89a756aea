// Keeps the document's title, language and colours, and the installed app's badge, up to date.

import { effect } from "@preact/signals";
import { direction, formatNumber, isDark, language, onLogout, setScheme, start, viewTitle } from "../core";
import { SCHEME_KEY, schemeOf } from "../core/appearance";
import { inboxUnread } from "../mail";
import { currentSection } from "./sections";

export function followState(): void {
  const root = document.documentElement;
  const themeColor = document.querySelector<HTMLMetaElement>("meta[name=theme-color]") ?? document.createElement("meta");
  themeColor.name = "theme-color";
  document.head.append(themeColor);
  effect(() => {
    root.lang = language.value;
    root.dir = direction.value;
    root.dataset.scheme = isDark.value ? "dark" : "light";
    themeColor.content = getComputedStyle(root).getPropertyValue("--page");
  });
  effect(() => {
    const unread = inboxUnread.value ? `(${formatNumber(inboxUnread.value)}) ` : "";
    document.title = `${unread}${viewTitle.value ?? currentSection.value.title()} · ${start.brand.name}`;
  });
  if ("setAppBadge" in navigator) {
    const stop = effect(() => void navigator.setAppBadge(inboxUnread.value).catch(() => undefined));
    onLogout(() => {
      stop();
      return navigator.clearAppBadge();
    });
  }
  // Another tab, or the console, has changed a choice.
  addEventListener("storage", ({ key, newValue }) => {
    if (key === SCHEME_KEY) setScheme(schemeOf(newValue));
  });
}
