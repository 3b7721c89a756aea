// The settings of this device: notifications, installation, and mail links.

import { Download, Link } from "lucide";
import { areNotificationsOn, start, t } from "../core";
import { Button, SettingsSection, Switch, toastError } from "../ui";
import { installation } from "./installation";
import { canNotify, hasWebPush, setNotifications } from "./worker";

function notificationHint(): string {
  if (!canNotify()) return t("This browser shows no notifications. On an iPhone or iPad, add the app to the Home Screen first.");
  if (Notification.permission === "denied") return t("Notifications are blocked in the browser's settings for this site.");
  if (!areNotificationsOn.value) return t("Shows the sender and the subject of new mail in the inbox.");
  return hasWebPush.value ? t("You are notified of new mail even while the app is closed.") : t("You are notified while the app is open in a tab.");
}

export function NotificationSettings() {
  const change = (isOn: boolean) => setNotifications(isOn).catch((error) => toastError(error, t("The setting was not saved.")));
  return (
    <SettingsSection title={t("Notifications")} text={t("Applies to this browser.")}>
      <Switch
        label={t("Notify me of new mail and reminders")}
        hint={notificationHint()}
        checked={areNotificationsOn.value}
        disabled={!canNotify()}
        onValue={change}
      />
    </SettingsSection>
  );
}

export function AppSettings() {
  const isInstalled = matchMedia("(display-mode: standalone)").matches;
  const canHandleLinks = "registerProtocolHandler" in navigator;
  if (isInstalled && !canHandleLinks) return null;
  const install = () => {
    void installation.value?.prompt();
    installation.value = undefined;
  };
  const handleLinks = () => navigator.registerProtocolHandler("mailto", "/mail/#/compose?mailto=%s");
  return (
    <SettingsSection title={t("App")}>
      {installation.value ? (
        <Button icon={Download} onClick={install}>{t("Install {name}", { name: start.brand.name })}</Button>
      ) : (
        !isInstalled && <p class="muted">{t("To install the app, choose Install or Add to Home Screen in the browser's menu.")}</p>
      )}
      {canHandleLinks && <Button icon={Link} onClick={handleLinks}>{t("Open mail links with this app")}</Button>}
    </SettingsSection>
  );
}
