// The service worker. It shows notifications, and opens what they announce. It handles no request and caches nothing.

import { parseJson, specified } from "../core/json";
import type { Texts, ToPage, ToWorker } from "./messages";
import { beginWatch, type NewMail, newMail } from "./new_mail";
import { connect, type Send } from "./server";
import { readWatch, removeWatch, type Watch, writeWatch } from "./store";
import { subscribe, unsubscribe, verify } from "./subscription";

declare const self: ServiceWorkerGlobalScope;

type PushMessage = { "@type": "PushVerification"; pushSubscriptionId: string; verificationCode: string } | { "@type": "StateChange" };

const IMAGES = { icon: "/mail/icon-192.png", badge: "/mail/badge.png" };

/** Returns a function that runs its tasks one after the other. */
function queue(): <T>(task: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (task) => {
    const result = last.then(task);
    last = result.catch(() => undefined);
    return result;
  };
}

// A push service that does not answer must not delay notifications, so subscriptions have their own queue.
const withWatch = queue();
const withSubscription = queue();

async function pages(): Promise<WindowClient[]> {
  const all = await self.clients.matchAll({ type: "window", includeUncontrolled: true });
  return all.filter((client) => client.frameType === "top-level" && client.url.startsWith(self.registration.scope));
}

async function tellPages(message: ToPage): Promise<void> {
  for (const page of await pages()) page.postMessage(message);
}

/** Creates or extends the push subscription. Where the browser has no Web Push, open tabs ask for each check. */
function renew(send: Send): Promise<void> {
  return withSubscription(async () => {
    const isVerified = await subscribe(send, self.registration.pushManager).catch(() => false);
    await tellPages({ type: "subscription", isVerified });
  });
}

async function closeNotifications(): Promise<void> {
  for (const notification of await self.registration.getNotifications()) notification.close();
}

async function enable(accountId: string, texts: Texts): Promise<void> {
  const send = await withWatch(async () => {
    const send = await connect(accountId);
    if ((await readWatch())?.accountId !== accountId) await closeNotifications();
    // What has arrived before the page was opened is shown there, and needs no notification.
    await writeWatch({ accountId, texts, ...(await beginWatch(send, accountId)) });
    return send;
  });
  await renew(send);
}

async function disable(): Promise<void> {
  const watch = await withWatch(async () => {
    const watch = await readWatch();
    await removeWatch();
    return watch;
  });
  await closeNotifications();
  if (!watch) return;
  const send = await connect(watch.accountId).catch(() => undefined);
  await withSubscription(() => unsubscribe(send, self.registration.pushManager));
}

/** Returns whether each push must show a notification. WebKit ends a subscription at the third that shows none. */
function needsNotification(): boolean {
  return /AppleWebKit/.test(navigator.userAgent) && !/Chrom(e|ium)\//.test(navigator.userAgent);
}

function notify({ texts }: Watch, { id, threadId, from, subject }: NewMail): Promise<void> {
  const title = from?.[0]?.name || from?.[0]?.email || texts.newMail;
  return self.registration.showNotification(title, { ...IMAGES, body: subject || texts.noSubject, tag: id, data: `#/mail/inbox/${threadId}?email=${id}` });
}

/** Notifies of the mail that has arrived since the last check. With `always`, notifies of something in any case. */
function check(how: "quietly" | "usually" | "always"): Promise<void> {
  return withWatch(async () => {
    const watch = await readWatch();
    if (!watch) return;
    const { emails, newest, emailState } = await newMail(await connect(watch.accountId), watch);
    for (const email of how === "quietly" ? [] : emails) await notify(watch, email);
    // An open page may have been faster. The same tag then replaces its notification.
    if (how === "always" && emails.length === 0) await (newest ? notify(watch, newest) : notifyBlindly(watch));
    await writeWatch({ ...watch, emailState });
  });
}

function notifyBlindly({ texts }: Watch): Promise<void> {
  return self.registration.showNotification(texts.newMail, { ...IMAGES, tag: "mail" });
}

async function receive(message: PushMessage | undefined, watch: Watch): Promise<void> {
  if (message?.["@type"] === "PushVerification") {
    if (needsNotification()) await self.registration.showNotification(watch.texts.areOn ?? watch.texts.newMail, { ...IMAGES, tag: "on" });
    const send = await connect(watch.accountId);
    // The code can arrive before the response to the subscription's creation.
    const isVerified = await withSubscription(() => verify(send, message.pushSubscriptionId, message.verificationCode));
    if (isVerified) await tellPages({ type: "subscription", isVerified });
  } else if (needsNotification() || !(await pages()).some((page) => page.focused)) {
    // The page that has the focus asks for a check itself.
    await check(needsNotification() ? "always" : "usually").catch(() => notifyBlindly(watch));
    await connect(watch.accountId).then(renew, () => undefined);
  }
}

async function onPush(text: string | undefined): Promise<void> {
  const watch = await withWatch(readWatch);
  if (!watch) return unsubscribe(undefined, self.registration.pushManager);
  await receive(specified<PushMessage | undefined>(parseJson(text)), watch);
  // Other browsers add a notification of their own if none is shown, as happens when the mail is read already.
  const isShown = (await self.registration.getNotifications()).length || (await pages()).some((page) => page.focused);
  if (isShown || needsNotification()) return;
  await self.registration.showNotification(watch.texts.newMail, { ...IMAGES, tag: "nothing", silent: true });
  for (const notification of await self.registration.getNotifications({ tag: "nothing" })) notification.close();
}

async function open(hash: string | undefined): Promise<void> {
  const [page] = await pages();
  if (!page) return void (await self.clients.openWindow(`/mail/${hash ?? ""}`));
  if (hash) page.postMessage({ type: "open", hash } satisfies ToPage);
  await page.focus();
}

self.addEventListener("install", () => void self.skipWaiting());
self.addEventListener("push", (event) => event.waitUntil(onPush(event.data?.text())));

self.addEventListener("pushsubscriptionchange", (event) => {
  event.waitUntil(withWatch(readWatch).then((watch) => watch && connect(watch.accountId).then(renew)));
});

self.addEventListener("message", (event) => {
  const message = specified<ToWorker>(event.data);
  if (message.type === "enable") event.waitUntil(enable(message.accountId, message.texts));
  else event.waitUntil(message.type === "disable" ? disable() : check(message.isQuiet ? "quietly" : "usually"));
});

self.addEventListener("notificationclick", (event) => {
  const data: unknown = event.notification.data;
  event.notification.close();
  event.waitUntil(open(typeof data === "string" && data.startsWith("#") ? data : undefined));
});
