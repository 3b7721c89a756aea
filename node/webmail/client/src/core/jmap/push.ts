// Tells the program of changes on the server.
//
// HTTP/1.1 allows a browser six connections to a server, so the tabs of an account share one event stream. The tab that
// holds a Web Lock reads it and broadcasts the states. Where there are no Web Locks, as in Safari's Lockdown Mode,
// each tab reads its own stream.

import { useLayoutEffect, useRef } from "preact/hooks";
import { isAbort } from "../errors";
import { specified } from "../json";
import { start } from "../start";
import { followStates, type States } from "./event_stream";
import type { Id } from "./standard";

export interface PushChange {
  accountId: Id;
  type: string;
  state: string;
}

type Listener = (change: PushChange) => unknown;
type TabMessage = { states: States } | "hello";

const listeners = new Set<{ types: string[]; listener: Listener }>();
const known: States = {};
let stream: AbortController | undefined;

/** Calls `listener` with each new state of these types, in any account. Returns a function that ends this. */
export function onPush(types: string | string[], listener: Listener): () => void {
  const entry = { types: [types].flat(), listener };
  listeners.add(entry);
  return () => void listeners.delete(entry);
}

export function usePush(types: string | string[], listener: Listener): void {
  const latest = useRef(listener);
  latest.current = listener;
  useLayoutEffect(() => onPush(types, (change) => latest.current(change)), [String(types)]);
}

/** Returns whether this tab reads the stream. Exactly that tab does what must happen once in a browser. */
export function isLeadingTab(): boolean {
  return stream !== undefined;
}

function dispatch(states: States): void {
  for (const [accountId, types] of Object.entries(states)) {
    for (const [type, state] of Object.entries(types)) {
      const ofAccount = (known[accountId] ??= {});
      if (ofAccount[type] === state) continue;
      ofAccount[type] = state;
      for (const entry of listeners) {
        // A listener's failure must not end the stream.
        if (entry.types.includes(type)) queueMicrotask(() => entry.listener({ accountId, type, state }));
      }
    }
  }
}

export function startPush(): void {
  const name = `sterna-push/${start.accountId}`;
  const tabs = new BroadcastChannel(name);
  const tell = (message: TabMessage) => tabs.postMessage(message);
  const lead = () => {
    stream = new AbortController();
    return followStates(stream.signal, (states) => {
      dispatch(states);
      tell({ states });
    });
  };
  if (!("locks" in navigator)) return void lead();

  tabs.onmessage = (event) => {
    const message = specified<TabMessage>(event.data);
    if (message !== "hello") dispatch(message.states);
    else if (stream) tell({ states: known });
  };
  tell("hello");

  let waiting = new AbortController();
  const request = (steal: boolean) => {
    waiting.abort();
    const own = (waiting = new AbortController());
    navigator.locks.request(name, steal ? { steal } : { signal: own.signal }, lead).catch((error: unknown) => {
      if (own !== waiting) return;
      stream?.abort();
      stream = undefined;
      // Any other error means that the browser denies locks to this site.
      if (isAbort(error)) request(false);
      else void lead();
    });
  };
  // A phone suspends hidden tabs without releasing their locks, so a tab that is shown takes the lock away.
  request(!document.hidden);
  document.addEventListener("visibilitychange", () => document.hidden || stream || request(true));
}
