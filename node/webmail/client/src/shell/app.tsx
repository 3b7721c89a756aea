// The frame around all pages: the top bar, the tabs, and the bar that reports a lost connection or login.

import { CloudOff, Menu as MenuIcon } from "lucide";
import type { ComponentChildren } from "preact";
import { useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import { ComposeHost } from "../compose";
import { checkConnection, connection, isPhone, navigate, route, t, useShortcuts } from "../core";
import { inboxUnread } from "../mail";
import { ZoneNotice } from "../settings/formats";
import { Banner, Brand, Button, classes, DialogHost, Failure, Icon, IconButton, isFullScreen, openDrawer, toast } from "../ui";
import { AccountMenu } from "./account_menu";
import { showHelp } from "./help";
import { loginUrl, switchAccount } from "./logout";
import { currentSection, type Section, sections } from "./sections";
import "./shell.css";

/** The place at which the user has left each section. */
const lastPlaces = new Map<string, string>();

/** Returns where a section's link leads: to its last place, or to its start if it is shown. */
function placeOf(section: Section): string {
  return (section !== currentSection.value && lastPlaces.get(section.name)) || `#/${section.name}`;
}

function Tabs() {
  const tabs = sections.value.flatMap((section) => (section.tab ? [{ section, ...section.tab }] : []));
  useShortcuts(t("Go to"), tabs.map(({ section, keys }) => ({ keys, label: section.title(), run: () => navigate(placeOf(section)) })));
  if (tabs.length < 2) return null;
  return (
    <nav class="sections no-print" aria-label={t("Sections")}>
      {tabs.map(({ section, icon }) => (
        <a key={section.name} href={placeOf(section)} aria-current={section === currentSection.value ? "page" : undefined}>
          <span class={classes("section-icon", section.name === "mail" && inboxUnread.value > 0 && "has-news")}>
            <Icon icon={icon} size={isPhone.value ? 21 : 17} />
          </span>
          <span class="section-name">{section.title()}</span>
        </a>
      ))}
    </nav>
  );
}

function ConnectionBar() {
  const state = connection.value;
  useLayoutEffect(() => {
    // A dialog or a phone's composer covers the bar, and what it saves would wait without a sign.
    const isCovered = document.querySelector(isPhone.value ? "dialog:modal, .composer" : "dialog:modal");
    if (state !== "loggedOut" || !isCovered) return;
    const action = { label: t("Log in again"), run: () => open(loginUrl(), "_blank", "noopener") };
    return toast(t("You are logged out."), { action, durationMs: Infinity }).close;
  }, [state]);
  // The login opens in another tab, so that this one keeps what the user was doing.
  const logIn = <Button small variant="primary" href={loginUrl()} target="_blank">{t("Log in again")}</Button>;
  return (
    <div class="connection no-print" role="status">
      <ZoneNotice />
      {state === "offline" && (
        <Banner tone="warn" icon={CloudOff} actions={<Button small onClick={() => void checkConnection()}>{t("Try now")}</Button>}>
          {t("No connection to the server. Reconnecting…")}
        </Banner>
      )}
      {state === "loggedOut" && <Banner tone="warn" actions={logIn}>{t("Your login has ended. This page keeps your work until you have logged in.")}</Banner>}
      {/* The page stays only if the user has answered so to the warning of an unsaved draft. */}
      {state === "otherAccount" && (
        <Banner tone="warn" actions={<Button small onClick={switchAccount}>{t("Switch to that account")}</Button>}>
          {t("Another account has logged in to this browser. This page goes on when yours logs in again.")}
        </Banner>
      )}
    </div>
  );
}

/** Keeps a fault in one part from emptying the whole page. Going to another place tries again. */
function Boundary({ children, isPage }: { children: ComponentChildren; isPage?: boolean }) {
  const boundary: [unknown, () => void] = useErrorBoundary((error) => reportError(error));
  const [error, reset] = boundary;
  useLayoutEffect(() => {
    const failedAt = route.peek();
    return error ? route.subscribe((now) => now !== failedAt && reset()) : undefined;
  }, [error]);
  if (!error) return <>{children}</>;
  return isPage ? <main class="fault"><Failure error={undefined} onRetry={reset} /></main> : null;
}

/** Moves the focus to the page of another section, unless that page or a field has it. */
function useFocusOnChange(name: string): void {
  const shown = useRef(name);
  useLayoutEffect(() => {
    const isLeftBehind = document.activeElement?.matches("body, .sections a, .brand");
    if (shown.current !== name && isLeftBehind) document.querySelector("main")?.focus({ preventScroll: true });
    shown.current = name;
  }, [name]);
}

export function App() {
  const { name, Page, Search } = currentSection.value;
  useShortcuts(t("General"), [{ keys: "?", label: t("Keyboard shortcuts"), run: showHelp }]);
  useLayoutEffect(() => route.subscribe(({ hash }) => lastPlaces.set(currentSection.peek().name, hash)), []);
  useFocusOnChange(name);
  return (
    <div class={classes("shell", isFullScreen.value && "full-screen")}>
      <header class="top-bar no-print">
        <Button class="skip desktop-only" onClick={() => document.querySelector("main")?.focus()}>{t("Skip to the content")}</Button>
        {isPhone.value ? <IconButton icon={MenuIcon} label={t("Open menu")} onClick={openDrawer} /> : <Brand />}
        <div class="top-search">
          <Boundary><Search /></Boundary>
        </div>
        {!isPhone.value && <Tabs />}
        <AccountMenu />
      </header>
      <ConnectionBar />
      <Boundary key={name} isPage><Page /></Boundary>
      {isPhone.value && <Tabs />}
      <Boundary><ComposeHost /></Boundary>
      <DialogHost />
    </div>
  );
}
