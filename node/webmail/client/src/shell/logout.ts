// Logging out and changing the account, in all tabs.

import { handOverDrafts, saveDrafts } from "../compose";
import { checkConnection, connection, RequestError, route, start, successorId, t } from "../core";
import { exchange } from "../core/http";
import { clearOtherAccounts, clearStorage } from "../core/storage";
import { atMost } from "../core/wait";
import { toastError } from "../ui";

/** How long logging out waits for the browser to remove stored data. */
const CLEAR_TIMEOUT_MS = 10_000;
const LOGIN = "/#/webmail";
/** The console's tabs check their session at each message on this channel. */
const LOGINS_CHANNEL = "sterna.logins";
const LOGGED_OUT = `logout/${start.accountId}`;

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
  tabs?.postMessage(LOGGED_OUT);
  await leave();
}

/** Replaces the page with that of the account that is logged in now. The place is dropped, because it can name a search. */
export function switchAccount(): void {
  const successor = successorId();
  if (successor === undefined) location.replace("/mail/");
  else void handOverDrafts(successor).then((mayLeave) => mayLeave && location.replace("/mail/"));
}

/** Leaves the page when the user logs out in another tab, and when another account logs in. */
export function followLogins(): void {
  clearOtherAccounts();
  connection.subscribe((state) => state === "otherAccount" && switchAccount());
  tabs = new BroadcastChannel(LOGINS_CHANNEL);
  tabs.onmessage = ({ data }) => {
    if (data === LOGGED_OUT) void leave();
    // The console has not asked about unsaved drafts, so they stay in the browser.
    else if (data === "logout") location.replace(LOGIN);
    else void checkConnection();
  };
  // Back must not show a page from before the logout, which the browser may have kept.
  addEventListener("pageshow", (event) => {
    if (event.persisted) void checkConnection().then((state) => state === "online" || location.reload());
  });
}
