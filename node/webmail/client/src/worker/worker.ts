// The service worker. It shows notifications, and opens what they announce. It handles no request and caches nothing.

import { parseJson, specified } from "../core/json";
import type { Texts, ToPage, ToWorker } from "./messages";
import { beginWatch, newMail } from "./new_mail";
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

/** Notifies of the mail that has arrived since the last check. */
function check(isQuiet: boolean): Promise<void> {
  return withWatch(async () => {
    const watch = await readWatch();
    if (!watch) return;
    const { emails, emailState } = await newMail(await connect(watch.accountId), watch);
    for (const { id, threadId, from, subject } of isQuiet ? [] : emails) {
      const title = from?.[0]?.name || from?.[0]?.email || watch.texts.newMail;
      const data = `#/mail/inbox/${threadId}?email=${id}`;
      await self.registration.showNotification(title, { ...IMAGES, body: subject || watch.texts.noSubject, tag: id, data });
    }
    await writeWatch({ ...watch, emailState });
  });
}

async function receive(message: PushMessage | undefined, watch: Watch): Promise<void> {
  if (message?.["@type"] === "PushVerification") {
    const send = await connect(watch.accountId);
    // The code can arrive before the response to the subscription's creation.
    const isVerified = await withSubscription(() => verify(send, message.pushSubscriptionId, message.verificationCode));
    if (isVerified) await tellPages({ type: "subscription", isVerified });
  } else if (!(await pages()).some((page) => page.focused)) {
    // The page that has the focus asks for a check itself.
    await check(false).catch(() => self.registration.showNotification(watch.texts.newMail, { ...IMAGES, tag: "mail" }));
    await connect(watch.accountId).then(renew, () => undefined);
  }
}

async function onPush(text: string | undefined): Promise<void> {
  const watch = await withWatch(readWatch);
  if (!watch) return unsubscribe(undefined, self.registration.pushManager);
  await receive(specified<PushMessage | undefined>(parseJson(text)), watch);
  // Browsers end a subscription whose messages show nothing, as happens when new mail is junk.
  const isShown = (await self.registration.getNotifications()).length || (await pages()).some((page) => page.focused);
  if (isShown) return;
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
  else event.waitUntil(message.type === "disable" ? disable() : check(message.isQuiet));
});

self.addEventListener("notificationclick", (event) => {
  const data: unknown = event.notification.data;
  event.notification.close();
  event.waitUntil(open(typeof data === "string" && data.startsWith("#") ? data : undefined));
});
