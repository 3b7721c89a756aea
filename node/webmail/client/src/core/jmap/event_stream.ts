// JMAP's event source (RFC 8620 §7.3). It is read with `fetch`, because `EventSource` hides the status of a refusal and
// cannot send `Last-Event-ID` on a new connection.

import { checkConnection, loggedIn } from "../connection";
import { parseJson, specified } from "../json";
import { start } from "../start";
import { backOff, backoffMs } from "../wait";
import type { Id } from "./standard";

/** The state of each type in each account. */
export type States = Record<Id, Record<string, string>>;

const PING_SECONDS = 30;
/** A stream that has missed two pings has lost its node. */
const SILENCE_MS = (2 * PING_SECONDS + 10) * 1000;
/** A stream that ends sooner counts as a failure, so that the backoff grows. */
const STABLE_MS = 5000;

/** Returns the fields of each complete event in `text`, and the incomplete rest. */
export function parseEvents(text: string): { events: Record<string, string>[]; rest: string } {
  const blocks = text.split(/\r?\n\r?\n/);
  const rest = blocks.pop() ?? "";
  const fieldsOf = (block: string) => [...block.matchAll(/^(\w+): ?(.*)$/gm)].map(([, name = "", value = ""]) => [name, value] as const);
  return { events: blocks.map((block) => Object.fromEntries(fieldsOf(block))), rest };
}

/** Reads one stream until it ends, fails or stays silent. */
async function read(signal: AbortSignal, onStates: (states: States) => void): Promise<void> {
  const controller = new AbortController();
  const abort = () => controller.abort();
  let timer = setTimeout(abort, SILENCE_MS);
  signal.addEventListener("abort", abort);
  try {
    const response = await fetch(`/jmap/eventsource?types=*&closeafter=no&ping=${PING_SECONDS}`, {
      // The server answers an id that it does not know with all states, so no change before the connection is missed.
      headers: { "Last-Event-ID": "none", "X-CSRF-Token": start.csrfToken },
      cache: "no-store",
      signal: controller.signal,
    });
    if (!response.ok || !response.body) return;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      clearTimeout(timer);
      timer = setTimeout(abort, SILENCE_MS);
      const { events, rest } = parseEvents(text + piece.value);
      text = rest;
      for (const { event, data } of events) {
        if (event === "state") onStates(specified<{ changed: States }>(parseJson(data)).changed);
      }
    }
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", abort);
    abort();
  }
}

/** Reports states until `signal` aborts. Each new connection begins with all of them. */
export async function followStates(signal: AbortSignal, onStates: (states: States) => void): Promise<void> {
  let failures = 0;
  while (!signal.aborted) {
    const began = Date.now();
    await read(signal, onStates).catch(() => undefined);
    if (signal.aborted) return;
    failures = Date.now() - began > STABLE_MS ? 1 : failures + 1;
    // The stream ends with its login or its node, so this is where an idle page notices both.
    await checkConnection();
    await backOff(backoffMs(failures));
    await loggedIn();
  }
}
