// The page's side of the service worker: registers it, and tells it whether and when to notify.

import { effect, signal } from "@preact/signals";
import { areNotificationsOn, connection, isLeadingTab, navigate, onLogout, onPush, readNotificationsOn, route, specified, start, stored, t } from "../core";
import type { ToPage, ToWorker } from "../worker/messages";

const WORKER_URL = "/mail/worker.js";

interface TrustedTypes {
  createPolicy: (name: string, rules: { createScriptURL: () => string }) => { createScriptURL: (url: string) => string };
}

/** Whether the server has verified a push subscription of this browser. */
export const hasWebPush = signal(false);

let registered: Promise<ServiceWorkerRegistration> | undefined;

export function canNotify(): boolean {
  return "serviceWorker" in navigator && "Notification" in window;
}

/** Registers the worker, once. The policy can produce no other URL. */
function register(): Promise<ServiceWorkerRegistration> {
  registered ??= (async () => {
    const { trustedTypes } = specified<{ trustedTypes?: TrustedTypes }>(window);
    const policy = trustedTypes?.createPolicy("worker", { createScriptURL: () => WORKER_URL });
    await navigator.serviceWorker.register(policy?.createScriptURL(WORKER_URL) ?? WORKER_URL);
    return navigator.serviceWorker.ready;
  })();
  return registered;
}

function tell(message: ToWorker): void {
  register().then(({ active }) => active?.postMessage(message), () => undefined);
}

/** Asks for the browser's permission if it is needed, so it must be called from a click. */
export async function setNotifications(isWanted: boolean): Promise<void> {
  // The switch follows the click at once, and goes back if the browser refuses.
  areNotificationsOn.value = isWanted;
  let isOn = false;
  try {
    isOn = isWanted && (await Notification.requestPermission()) === "granted" && Boolean(await register());
  } finally {
    stored.set("notifications", isOn);
    areNotificationsOn.value = isOn;
    configure();
  }
}

function configure(): void {
  const texts = { newMail: t("New mail"), noSubject: t("(no subject)"), areOn: t("Notifications are on") };
  tell(readNotificationsOn() ? { type: "enable", accountId: start.accountId, texts } : { type: "disable" });
}

export function startWorker(): void {
  if (!("serviceWorker" in navigator)) return;
  navigator.serviceWorker.onmessage = (event) => {
    const message = specified<ToPage>(event.data);
    if (message.type === "open") navigate(message.hash);
    else hasWebPush.value = message.isVerified;
  };
  // Only one tab asks for checks, and the user may have changed the setting in another.
  addEventListener("storage", () => (areNotificationsOn.value = readNotificationsOn()));
  // This runs again for another language, and after a new login, which needs a new subscription.
  effect(() => {
    if (connection.value === "online") configure();
  });
  // `EmailDelivery` does not change when snoozed mail returns.
  onPush("Email", ({ accountId }) => {
    if (accountId !== start.accountId || !areNotificationsOn.value || !isLeadingTab()) return;
    tell({ type: "check", isQuiet: document.hasFocus() && (route.value.path[0] ?? "mail") === "mail" });
  });
}

onLogout(async () => {
  if (!("serviceWorker" in navigator)) return;
  (await navigator.serviceWorker.getRegistration())?.active?.postMessage({ type: "disable" } satisfies ToWorker);
});
