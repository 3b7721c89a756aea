// The page's inline script. It sets the colours before anything is drawn, and sends the first requests while the program
// is still loading, which saves a round trip.

import { DARK_QUERY, LANGUAGE_KEY, languageOf, SCHEME_KEY, schemeOf, textsPath } from "./core/appearance";
import { CAPABILITY } from "./core/jmap/capabilities";
import { start } from "./core/start";
import { readLocal } from "./core/storage";

function request(path: string, json?: unknown): Promise<unknown> {
  const headers = { "X-CSRF-Token": start.csrfToken, "Content-Type": "application/json" };
  return fetch(path, { method: json ? "POST" : "GET", headers, body: JSON.stringify(json), signal: AbortSignal.timeout(30_000) })
    .then((response) => (response.ok ? response.json() : undefined))
    .catch(() => undefined);
}

const language = languageOf(readLocal(LANGUAGE_KEY), start.preferences.language);
const texts = textsPath(language);
globalThis.sternaEarly = {
  session: request("/jmap/session"),
  mailboxes: request("/jmap/api", {
    using: [CAPABILITY.core, CAPABILITY.mail],
    methodCalls: [["Mailbox/get", { accountId: start.accountId, ids: null }, "0"]],
  }),
  texts: texts ? request(texts) : undefined,
};

const scheme = schemeOf(readLocal(SCHEME_KEY));
const isDark = scheme === "system" ? matchMedia(DARK_QUERY).matches : scheme === "dark";
document.documentElement.dataset.scheme = isDark ? "dark" : "light";
document.documentElement.lang = language.tag;
document.documentElement.dir = language.direction;
