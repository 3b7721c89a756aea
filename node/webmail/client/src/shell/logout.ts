// Logging out, in all tabs of the account.

import { saveDrafts } from "../compose";
import { checkConnection, connection, RequestError, route, start, t } from "../core";
import { exchange } from "../core/http";
import { clearStorage } from "../core/storage";
import { atMost } from "../core/wait";
import { toastError } from "../ui";

/** How long logging out waits for the browser to remove stored data. */
const CLEAR_TIMEOUT_MS = 10_000;
const LOGIN = "/#/webmail";

let tabs: BroadcastChannel | undefined;

/** Returns the URL of the login page, which leads back to the current place. */
export function loginUrl(): string {
  return LOGIN + route.value.hash.slice(1);
}

async function leave(): Promise<void> {
  await atMost(CLEAR_TIMEOUT_MS, clearStorage());
  location.replace(LOGIN);
}

/** Ends the session and removes what the browser stores. If the session cannot be ended, it says so and removes nothing. */
export async function logOut(): Promise<void> {
  try {
    if ((await checkConnection()) === "offline") throw new RequestError(0);
    if (!(await saveDrafts())) return;
    // The server ends the session's push subscriptions with it.
    if (connection.value === "online") await exchange("/mail/session", { method: "DELETE" }, (response) => response.text());
    else if (connection.value === "offline") throw new RequestError(0);
  } catch (error) {
    return toastError(error, t("You are still logged in."));
  }
  tabs?.postMessage("loggedOut");
  await leave();
}

export function followLogout(): void {
  tabs = new BroadcastChannel(`sterna-logout/${start.accountId}`);
  tabs.onmessage = leave;
  // Back must not show a page from before the logout, which the browser may have kept.
  addEventListener("pageshow", (event) => {
    if (event.persisted) void checkConnection().then((state) => state === "online" || location.reload());
  });
}
