// The pages beside the general settings, and the links to them.

import { ArrowLeft, CircleUser, Forward, type IconNode, ListFilter, Lock, Pause, Plane, Settings, Share2, ShieldBan, Smartphone } from "lucide";
import { type PageName, SharedPage } from "../account/pages";
import { route, start, t, useTitle } from "../core";
import { mailboxesOf } from "../mail/mailboxes";
import { Button, Icon, NavLink, SettingsSection } from "../ui";

interface Link {
  href: string;
  icon: IconNode;
  title: string;
  text: string;
}

type Page = Link & { name: PageName };

function mailPages(): Page[] {
  const pages = [
    { name: "absence", icon: Plane, title: t("Out of office"), text: t("Reply automatically while you are away") },
    { name: "rules", icon: ListFilter, title: t("Rules"), text: t("Sort new mail into folders") },
    { name: "forwarding", icon: Forward, title: t("Forwarding"), text: t("Send new mail on to another address") },
    { name: "senders", icon: ShieldBan, title: t("Senders"), text: t("Block or allow senders") },
    { name: "paused", icon: Pause, title: t("Paused"), text: t("Confirm forwards, filters and shares after a new password") },
  ] as const;
  return pages.map((page) => ({ ...page, href: `#/settings/${page.name}` }));
}

function accountPages(): Link[] {
  return [
    { tab: "sharing", icon: Share2, title: t("Sharing"), text: t("Let colleagues into your folders") },
    { tab: "security", icon: Lock, title: t("Security"), text: t("Password, second factor and devices") },
    { tab: "programs", icon: Smartphone, title: t("Mail programs"), text: t("Set up your phone or computer") },
    { tab: "overview", icon: CircleUser, title: t("Overview"), text: t("Storage and all other settings") },
  ].map((page) => ({ ...page, href: `/#/mine?tab=${page.tab}` }));
}

/** Returns undefined for the general settings. */
export function currentPage(): Page | undefined {
  return mailPages().find(({ name }) => name === route.value.path[1]);
}

export function SettingsSidebar() {
  const current = currentPage()?.href;
  const link = ({ href, icon, title }: Link) => <NavLink key={href} href={href} icon={icon} current={href === current}>{title}</NavLink>;
  return (
    <nav aria-label={t("Settings")}>
      <NavLink href="#/settings" icon={Settings} current={!current}>{t("Settings")}</NavLink>
      {mailPages().map(link)}
      <div class="nav-heading">{t("My account")}</div>
      {accountPages().map(link)}
    </nav>
  );
}

function Links({ links }: { links: Link[] }) {
  return (
    <div class="settings-links">
      {links.map(({ href, icon, title, text }) => (
        <a key={href} href={href}>
          <Icon icon={icon} />
          <span>{title}</span>
          <span class="muted small">{text}</span>
        </a>
      ))}
    </div>
  );
}

export function MailLinks() {
  return <SettingsSection title={t("Incoming mail")} text={t("Applies to all your devices and mail programs.")}><Links links={mailPages()} /></SettingsSection>;
}

export function AccountLinks() {
  return <SettingsSection title={t("My account")}><Links links={accountPages()} /></SettingsSection>;
}

const ownMailboxes = () => mailboxesOf(start.accountId);

export function MailSettings({ page: { name, title } }: { page: Page }) {
  useTitle(title);
  return (
    <div class="settings settings-page">
      <Button class="phone-only" variant="plain" icon={ArrowLeft} href="#/settings">{t("Settings")}</Button>
      <SharedPage name={name} mailboxes={ownMailboxes} />
      {name === "rules" && <a class="small muted" href="/#/mine?tab=rules">{t("Sieve scripts are in My account")}</a>}
      {name === "senders" && <a class="small muted" href="/#/mine?tab=senders">{t("What the spam filter has learned is in My account")}</a>}
    </div>
  );
}
