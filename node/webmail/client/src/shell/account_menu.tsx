// The menu behind the user's avatar.

import { CircleUser, Keyboard, Languages, LogOut, Moon, Settings, ShieldCheck, Sun } from "lucide";
import { isDark, isPhone, language, languageOptions, setLanguage, setScheme, start, t } from "../core";
import { Avatar, type MenuItem, openMenu } from "../ui";
import { showHelp } from "./help";
import { logOut } from "./logout";

function items(): MenuItem[] {
  const otherLanguages = languageOptions().filter(({ value }) => value !== language.value);
  return [
    { label: t("Settings"), icon: Settings, href: "#/settings" },
    { label: t("My account"), icon: CircleUser, href: "/#/mine" },
    start.mayAdminister && { label: t("Administration"), icon: ShieldCheck, href: "/#/administer" },
    "separator",
    isDark.value
      ? { label: t("Light colours"), icon: Sun, run: () => setScheme("light") }
      : { label: t("Dark colours"), icon: Moon, run: () => setScheme("dark") },
    ...otherLanguages.map(({ value, label }) => ({ label, icon: Languages, run: () => setLanguage(value) })),
    !isPhone.value && { label: t("Keyboard shortcuts"), icon: Keyboard, hint: "?", run: showHelp },
    "separator",
    { label: t("Log out"), icon: LogOut, run: logOut },
  ];
}

export function AccountMenu() {
  const { name, address } = start;
  const head = (
    <div class="account-head">
      <Avatar name={name} email={address} size={40} />
      <div class="truncate">
        {name && name !== address && <div class="truncate account-name" dir="auto">{name}</div>}
        <div class="truncate muted">{address}</div>
      </div>
    </div>
  );
  return (
    <button
      type="button"
      class="account-button"
      aria-label={t("Account")}
      aria-haspopup="menu"
      title={address}
      onClick={(event) => openMenu(event.currentTarget, items(), t("Account"), head)}
    >
      <Avatar name={name} email={address} />
    </button>
  );
}
