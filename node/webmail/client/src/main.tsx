// Starts the webmail.

// The design system is imported first, so that the style sheets of the other folders override its own.
import { Failure, placeToastHost, Spinner, toastError, ToastHost } from "./ui";

import { render } from "preact";
import { startReminders } from "./calendar";
import { CAPABILITY, connection, handleKey, hasCapability, loadSession, startPush, startRouter, t, watchPreferences } from "./core";
import { watchConnection } from "./core/connection";
import { loadLanguage } from "./core/language";
import { startMail } from "./mail";
import { watchCopies } from "./safe";
import "./settings/installation";
import { startWorker } from "./settings/worker";
import { App } from "./shell/app";
import { followState } from "./shell/document";
import { followLogins, loginUrl, switchAccount } from "./shell/logout";

/** How long the work that the first view does not need waits, so that it does not compete for the six connections. */
const BACKGROUND_DELAY_MS = 1000;

async function main(root: HTMLElement): Promise<void> {
  startRouter();
  watchConnection();
  render(<main class="shell"><Spinner /></main>, root);
  // The page has nothing to lose yet, so an ended login leads straight to the login page.
  const stopWatching = connection.subscribe((state) => {
    if (state === "loggedOut") location.replace(loginUrl());
    if (state === "otherAccount") switchAccount();
  });
  try {
    await Promise.all([loadSession(), loadLanguage((error) => toastError(error))]);
  } catch (error) {
    return render(<main class="shell"><Failure error={error} onRetry={() => location.reload()} /></main>, root);
  }
  stopWatching();

  startMail();
  render(<App />, root);
  render(<ToastHost />, placeToastHost());
  document.addEventListener("keydown", handleKey);
  watchCopies(document);
  followState();
  followLogins();
  watchPreferences((error) => toastError(error, t("The setting was not saved.")));
  startPush();
  setTimeout(() => {
    if (hasCapability(CAPABILITY.calendars)) startReminders();
    startWorker();
  }, BACKGROUND_DELAY_MS);
}

void main(document.getElementById("app") ?? document.body);
