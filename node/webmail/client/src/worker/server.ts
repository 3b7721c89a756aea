// The service worker's requests. It has only seconds to run, so unlike the page it never retries.

import { capabilitiesFor } from "../core/jmap/capabilities";
import type { MethodName, ResultOf } from "../core/jmap/methods";
import { specified } from "../core/json";

const TIMEOUT_MS = 10_000;

/** Sends method calls, whose ids are their positions. A call that has failed has no result. */
export type Send = <const Calls extends [MethodName, object][]>(
  ...calls: Calls
) => Promise<{ [At in keyof Calls]: ResultOf<Calls[At][0]> | undefined }>;

export async function fetchJson<T>(path: string, init: RequestInit = {}): Promise<T> {
  const response = await fetch(path, { ...init, cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`cannot fetch ${path}: status ${response.status}`);
  return specified<T>(await response.json());
}

/** Returns a function that sends method calls. Fails unless this account is logged in. */
export async function connect(accountId: string): Promise<Send> {
  const login = await fetchJson<{ accountId: string; csrfToken: string }>("/mail/session");
  if (login.accountId !== accountId) throw new Error("another account is logged in");
  return async (...calls) => {
    const methodCalls = calls.map(([name, args], at) => [name, args, String(at)]);
    const { methodResponses } = await fetchJson<{ methodResponses: [string, unknown][] }>("/jmap/api", {
      method: "POST",
      headers: { "Content-Type": "application/json", "X-CSRF-Token": login.csrfToken },
      body: JSON.stringify({ using: capabilitiesFor(calls.map(([name]) => name)), methodCalls }),
    });
    return specified(methodResponses.map(([name, result]) => (name === "error" ? undefined : result)));
  };
}
