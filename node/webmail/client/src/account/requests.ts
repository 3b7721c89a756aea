// The requests for the user's own filter and senders.

import type { Account, Decision, Filter, Paused, Senders, SendersChange, Settings } from "../../../../console/src/assets/shared/host.js";
import { http, specified, t } from "../core";
import { type Credentials, askForPassword } from "./confirmation";
import { Refusal, refusalOf } from "./refusals";

/** The `ETag` of each filter. */
const tags = new WeakMap<Filter, string>();

function refuse(error: unknown): never {
  throw refusalOf(error);
}

export async function loadAccount(): Promise<Account> {
  return specified<Account>(await (await http("/mail/account")).json());
}

export async function loadFilter(): Promise<Filter> {
  const response = await http("/mail/filter");
  const filter = specified<Filter>(await response.json());
  tags.set(filter, response.headers.get("ETag") ?? "");
  return filter;
}

/** Fails if the filter was changed elsewhere since `filter` was loaded. A change that forwards mail asks for the password. */
export async function changeFilter(change: Partial<Settings>, filter: Filter): Promise<Filter> {
  const send = async (credentials?: Credentials) => {
    const options = { method: "PATCH", json: { ...change, ...credentials }, headers: { "If-Match": tags.get(filter) ?? "" } };
    const response = await http("/mail/filter", options).catch(refuse);
    tags.set(filter, response.headers.get("ETag") ?? "");
    return specified<Filter>(await response.json());
  };
  return withPassword(send, change.rules ? "rules" : "forwarding");
}

/** Sends a request, and again with the password if the server asks for that. `tab` is the same page in My account. */
async function withPassword<T>(send: (credentials?: Credentials) => Promise<T>, tab: string): Promise<T> {
  try {
    return await send();
  } catch (error) {
    if (!(error instanceof Refusal) || error.kind !== "confirmation_needed") throw error;
    const reply = await askForPassword(error.field === "password" ? send : undefined, tab);
    if (!reply) throw new Refusal(t("The change was not saved."));
    return reply;
  }
}

export async function loadPaused(): Promise<Paused[]> {
  return specified<{ items: Paused[] }>(await (await http("/mail/paused").catch(refuse)).json()).items;
}

export function decidePaused(decision: Decision): Promise<Response> {
  return withPassword((credentials) => http("/mail/paused", { method: "POST", json: { ...decision, ...credentials } }).catch(refuse), "paused");
}

export async function loadSenders(): Promise<Senders> {
  return specified<Senders>(await (await http("/mail/senders").catch(refuse)).json());
}

export async function changeSenders(json: SendersChange): Promise<Senders> {
  return specified<Senders>(await (await http("/mail/senders", { method: "PATCH", json, idempotent: true }).catch(refuse)).json());
}
