// This browser's JMAP push subscription (RFC 8620 §7.2, RFC 9749).

import { CAPABILITY } from "../core/jmap/capabilities";
import { fetchJson, type Send } from "./server";

type Capabilities = Record<string, { applicationServerKey?: string } | undefined>;

function base64url(octets: ArrayBuffer): string {
  return btoa(String.fromCharCode(...new Uint8Array(octets))).replace(/=/g, "").replace(/\+/g, "-").replace(/\//g, "_");
}

/** Returns the browser's subscription at its push service, or nothing if the server sends no Web Push. */
async function subscribeBrowser(manager: PushManager): Promise<PushSubscription | undefined> {
  const { capabilities } = await fetchJson<{ capabilities: Capabilities }>("/jmap/session");
  const applicationServerKey = capabilities[CAPABILITY.vapid]?.applicationServerKey;
  if (!applicationServerKey) return undefined;
  const old = await manager.getSubscription();
  const oldKey = old?.options.applicationServerKey;
  if (old && oldKey && base64url(oldKey) === applicationServerKey) return old;
  await old?.unsubscribe();
  return manager.subscribe({ userVisibleOnly: true, applicationServerKey });
}

/** Returns the `deviceClientId`. The server never returns a subscription's URL, so the id is a hash of it. */
async function deviceOf({ endpoint }: PushSubscription): Promise<string> {
  return base64url(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(endpoint)));
}

/** Returns the server's subscriptions for the browser's one. */
async function find(send: Send, subscription: PushSubscription) {
  const device = await deviceOf(subscription);
  const [all] = await send(["PushSubscription/get", { ids: null }]);
  return all?.list.filter((one) => one.deviceClientId === device) ?? [];
}

/** Extends the server's subscription as far as it allows, or creates one. Returns whether it is verified. */
export async function subscribe(send: Send, manager: PushManager): Promise<boolean> {
  const subscription = await subscribeBrowser(manager);
  if (!subscription) return false;
  const known = await find(send, subscription);
  const verified = known.find((one) => one.verificationCode);
  if (verified) {
    await send(["PushSubscription/set", { update: { [verified.id]: { expires: null } } }]);
    return true;
  }
  // The server sends a verification code only once, so an unverified subscription is replaced.
  const { endpoint: url, keys } = subscription.toJSON();
  const created = { deviceClientId: await deviceOf(subscription), url, keys, types: ["EmailDelivery"] };
  await send(["PushSubscription/set", { create: { created }, destroy: known.map((one) => one.id) }]);
  return false;
}

/** Returns the code that the server has pushed. Returns whether the server has accepted it. */
export async function verify(send: Send, id: string, verificationCode: string): Promise<boolean> {
  const [result] = await send(["PushSubscription/set", { update: { [id]: { verificationCode } } }]);
  return id in (result?.updated ?? {});
}

/** Ends the browser's subscription, and the server's if `send` is given. */
export async function unsubscribe(send: Send | undefined, manager: PushManager): Promise<void> {
  const subscription = await manager.getSubscription();
  if (!subscription) return;
  await subscription.unsubscribe();
  if (send) await send(["PushSubscription/set", { destroy: (await find(send, subscription)).map((one) => one.id) }]);
}
