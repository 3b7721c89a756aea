// The settings that only the webmail has, and links to those of My account.

import { CircleUser, Forward, ListFilter, Lock, Plane, Settings, Share2, ShieldBan, Smartphone, X } from "lucide";
import { WritingSettings } from "../compose";
import { areShortcutsOn, choicePreference, language, listPreference, preference, scheme, setLanguage, setScheme, t } from "../core";
import { Icon, IconButton, NavLink, Segmented, Select, SettingsSection, Switch, Workspace } from "../ui";
import { AppSettings, NotificationSettings } from "./device";
import "./settings.css";

const conversations = preference("conversations", true);
const afterAction = choicePreference("afterAction", ["next", "list"], "next");
const remoteImages = choicePreference("remoteImages", ["ask", "contacts", "always"], "ask");
const imageSenders = listPreference("imageSenders");

function Appearance() {
  const schemes = [
    { value: "system", label: t("Automatic") },
    { value: "light", label: t("Light") },
    { value: "dark", label: t("Dark") },
  ] as const;
  const languages = [
    { value: "en", label: "English" },
    { value: "zh", label: "中文" },
  ] as const;
  return (
    <SettingsSection title={t("Appearance")} text={t("Applies to this browser.")}>
      <div class="field">
        <span class="field-label">{t("Colours")}</span>
        <Segmented label={t("Colours")} value={scheme.value} onValue={setScheme} options={schemes} />
      </div>
      <Select label={t("Language")} value={language.value} onValue={setLanguage} options={languages} />
    </SettingsSection>
  );
}

function ImageSenders() {
  if (!imageSenders.value.length) return null;
  const remove = (address: string) => (imageSenders.value = imageSenders.value.filter((other) => other !== address));
  return (
    <div class="field">
      <span class="field-label">{t("Senders whose images always load")}</span>
      <ul class="settings-senders">
        {imageSenders.value.map((address) => (
          <li key={address}>
            <bdi class="truncate">{address}</bdi>
            <IconButton icon={X} small label={t("Remove {address}", { address })} onClick={() => remove(address)} />
          </li>
        ))}
      </ul>
    </div>
  );
}

function Reading() {
  return (
    <SettingsSection title={t("Reading")}>
      <Switch
        label={t("Group messages into conversations")}
        hint={t("A message and its replies, also your own, share one row.")}
        checked={conversations.value}
        onValue={(isOn) => (conversations.value = isOn)}
      />
      <Switch
        label={t("Use keyboard shortcuts")}
        hint={t("Press ? to see them.")}
        checked={areShortcutsOn.value}
        onValue={(isOn) => (areShortcutsOn.value = isOn)}
      />
      <Select
        class="desktop-only"
        label={t("After archiving or deleting")}
        value={afterAction.value}
        onValue={(value) => (afterAction.value = value)}
        options={[{ value: "next", label: t("Open the next conversation") }, { value: "list", label: t("Return to the list") }] as const}
      />
      <Select
        label={t("Remote images")}
        hint={t("They can tell the sender that you have opened a message.")}
        value={remoteImages.value}
        onValue={(value) => (remoteImages.value = value)}
        options={[
          { value: "ask", label: t("Ask before loading") },
          { value: "contacts", label: t("Load them from my contacts") },
          { value: "always", label: t("Always load them") },
        ] as const}
      />
      <ImageSenders />
    </SettingsSection>
  );
}

function accountPages() {
  return [
    { tab: "absence", icon: Plane, title: t("Out of office"), text: t("Reply automatically while you are away") },
    { tab: "rules", icon: ListFilter, title: t("Rules"), text: t("Sort new mail into folders") },
    { tab: "forwarding", icon: Forward, title: t("Forwarding"), text: t("Send new mail on to another address") },
    { tab: "senders", icon: ShieldBan, title: t("Senders"), text: t("Block or allow senders") },
    { tab: "sharing", icon: Share2, title: t("Sharing"), text: t("Let colleagues into your folders") },
    { tab: "security", icon: Lock, title: t("Security"), text: t("Password, second factor and devices") },
    { tab: "programs", icon: Smartphone, title: t("Mail programs"), text: t("Set up your phone or computer") },
    { tab: "overview", icon: CircleUser, title: t("Overview"), text: t("Storage and all other settings") },
  ].map((page) => ({ ...page, href: `/#/mine?tab=${page.tab}` }));
}

export function SettingsPage() {
  const pages = accountPages();
  const sidebar = (
    <nav aria-label={t("Settings")}>
      <NavLink href="#/settings" icon={Settings} current>{t("Settings")}</NavLink>
      <div class="nav-heading">{t("My account")}</div>
      {pages.map(({ href, icon, title }) => <NavLink href={href} icon={icon}>{title}</NavLink>)}
    </nav>
  );
  return (
    <Workspace sidebar={sidebar}>
      <div class="settings">
        <h1>{t("Settings")}</h1>
        <Appearance />
        <NotificationSettings />
        <Reading />
        <WritingSettings />
        <AppSettings />
        <SettingsSection title={t("My account")} text={t("Applies to all your devices and mail programs.")}>
          <div class="settings-links">
            {pages.map(({ href, icon, title, text }) => (
              <a href={href}>
                <Icon icon={icon} />
                <span>{title}</span>
                <span class="muted small">{text}</span>
              </a>
            ))}
          </div>
        </SettingsSection>
        <a class="small muted" href="/mail/licenses.txt" target="_blank" rel="noopener">{t("Licences of the libraries")}</a>
      </div>
    </Workspace>
  );
}
