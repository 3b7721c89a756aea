// System notifications from an open tab.

import { signal } from "@preact/signals";
import { navigate } from "./router";
import { stored } from "./storage";

export interface Notice {
  title: string;
  body?: string;
  /** A notification replaces an earlier one with the same tag, also that of another tab. */
  tag?: string;
  /** The place that a click opens. */
  hash?: string;
}

/** Returns whether the user has turned notifications on for this account in this browser. */
export function readNotificationsOn(): boolean {
  return stored.get("notifications") === true && typeof Notification !== "undefined" && Notification.permission === "granted";
}

export const areNotificationsOn = signal(readNotificationsOn());

async function show({ title, body, tag, hash }: Notice): Promise<void> {
  const options = { body, tag, icon: "/mail/icon-192.png", badge: "/mail/badge.png", data: hash };
  // Phones show notifications only through a service worker.
  const registration = "serviceWorker" in navigator ? await navigator.serviceWorker.getRegistration() : undefined;
  if (registration?.active) return registration.showNotification(title, options);
  const notification = new Notification(title, options);
  notification.onclick = () => {
    focus();
    if (hash) navigate(hash);
    notification.close();
  };
}

/** Shows a notification if the user wants them. The browser may refuse, which is ignored. */
export function notify(notice: Notice): void {
  if (areNotificationsOn.peek()) show(notice).catch(() => undefined);
}
