// For unit tests: a JMAP server that fails on demand, a clock that only moves on demand, and the browser's storage.

import { type Mailbox, specified, start } from "../core";
import { storeOf } from "../mail/store";

/**
 * - `dropped`: the request does not arrive.
 * - `unanswered`: it is carried out, and the response is lost.
 * - `timeout`: it is carried out, and the connection stays silent.
 * - `late`: the connection breaks, and the request arrives some seconds later. It does not find its way to another region.
 * - `busy`: each method answers `serverUnavailable`.
 * - `refused`: nothing can be created.
 */
export type Fault = "dropped" | "unanswered" | "timeout" | "late" | "busy" | "refused";

interface Email {
  id: string;
  messageId: string[];
  mailboxIds: Record<string, true>;
  keywords: Record<string, true>;
  bodyValues: { text: { value: string } };
  bodyStructure: object;
}

interface Args {
  ids: string[];
  filter: { inMailbox?: string; hasKeyword?: string; emailIds?: string[]; undoStatus?: string };
  create?: { draft?: Email; message?: { emailId: string } };
  update?: Record<string, Partial<Email>>;
  destroy?: string[];
  sinceState: string;
  ifInState: string;
}

type Invocation = [name: string, args: Record<string, unknown>, id: string];

const timers = new Map<number, { time: number; task: () => void }>();
let now = 0;
let lastId = 0;

function setTimeout(task: () => void, ms = 0): number {
  timers.set(++lastId, { time: now + ms, task });
  return lastId;
}

/** Moves the clock, and runs all that is due. */
export async function pass(ms: number): Promise<void> {
  const end = now + ms;
  for (;;) {
    await new Promise((resolve) => setImmediate(resolve));
    const [due] = [...timers].filter(([, { time }]) => time <= end).sort(([, one], [, other]) => one.time - other.time);
    if (!due) break;
    timers.delete(due[0]);
    now = Math.max(now, due[1].time);
    due[1].task();
  }
  now = end;
}

export class Server {
  emails: Email[] = [];
  submissions: { id: string; emailId: string; undoStatus: string }[] = [];
  /** The texts that have left. No loss of data takes them back. */
  readonly delivered: string[] = [];
  isOffline = false;
  /** Chooses the fault for the text of a request. */
  fault: (request: string) => Fault | undefined = () => undefined;
  private losses = 0;
  private submissionState = "0";

  /** Lets the next request that matches fail. */
  failOnce(pattern: RegExp, fault: Fault, before?: () => void): void {
    this.fault = (request) => {
      if (!pattern.test(request)) return undefined;
      this.fault = () => undefined;
      before?.();
      return fault;
    };
  }

  textsIn(mailboxId: string): string[] {
    return this.emails.filter(({ mailboxIds }) => mailboxIds[mailboxId]).map(({ bodyValues }) => bodyValues.text.value);
  }

  /** Returns the function by which a standby with the present data takes over. */
  standby(): () => void {
    const copy = structuredClone({ emails: this.emails, submissions: this.submissions, submissionState: this.submissionState });
    return () => void Object.assign(this, copy, { losses: this.losses + 1 });
  }

  async fetch(path: string, { body = "", signal }: { body?: string; signal: AbortSignal }): Promise<object> {
    const respond = (json: object) => ({ ok: true, status: 200, json: () => Promise.resolve(structuredClone(json)) });
    await new Promise<void>((resolve) => setTimeout(resolve, 20));
    if (this.isOffline) throw new TypeError("offline");
    if (path === "/mail/session") return respond(start);
    const fault = this.fault(body);
    const run = () => this.run(specified<{ methodCalls: Invocation[] }>(JSON.parse(body)).methodCalls, fault);
    const { losses } = this;
    if (fault === "late") setTimeout(() => losses === this.losses && run(), 5000);
    if (fault === "late" || fault === "dropped") throw new TypeError(fault);
    const response = respond({ methodResponses: structuredClone(run()), sessionState: "" });
    if (fault === "timeout") await new Promise((resolve) => signal.addEventListener("abort", resolve));
    if (fault === "timeout" || fault === "unanswered") throw new TypeError(fault);
    return response;
  }

  private run(calls: Invocation[], fault: Fault | undefined): Invocation[] {
    const responses: Invocation[] = [];
    for (const [name, args, id] of calls) {
      const reference = specified<{ resultOf: string } | undefined>(args["#ids"]);
      const earlier = specified<{ ids?: string[]; list?: { emailId: string }[] } | undefined>(responses.find((one) => one[2] === reference?.resultOf)?.[1]);
      const ids = earlier?.ids ?? earlier?.list?.map(({ emailId }) => emailId) ?? args.ids;
      const result = fault === "busy" ? "serverUnavailable" : this.call(name, specified<Args>({ ...args, ids }), fault === "refused");
      responses.push(typeof result === "string" ? ["error", { type: result }, id] : [name, result, id]);
    }
    return responses;
  }

  /** Returns a result, or the type of an error. It leaves out the implicit `Email/set`, as a failing node may. */
  private call(name: string, { ids, filter, create, update, destroy, sinceState, ifInState }: Args, isRefused: boolean): Record<string, unknown> | string {
    const state = String(this.losses);
    switch (name) {
      case "Email/query": {
        const { inMailbox = "", hasKeyword } = filter;
        return { ids: this.emails.filter((one) => one.mailboxIds[inMailbox] && (!hasKeyword || one.keywords[hasKeyword])).map(({ id }) => id) };
      }
      case "Email/get":
        if (ids[0] === "#draft") return { state, list: this.emails.slice(-1) };
        return { state, list: this.emails.filter(({ id }) => ids.includes(id)) };
      case "Email/changes":
        return sinceState === state ? {} : "cannotCalculateChanges";
      case "Email/set":
        if (create?.draft && isRefused) return { notCreated: { draft: { type: "overQuota" } } };
        if (create?.draft) this.emails.push({ ...create.draft, id: `e${++lastId}`, bodyStructure: {} });
        this.emails = this.emails.filter(({ id }) => !destroy?.includes(id)).map((email) => {
          const patch = update?.[email.id];
          return { ...email, mailboxIds: patch?.mailboxIds ?? email.mailboxIds, keywords: patch?.mailboxIds?.sent ? {} : email.keywords };
        });
        return {};
      case "EmailSubmission/query": {
        const found = this.submissions.filter(({ emailId, undoStatus }) => filter.emailIds?.includes(emailId) ?? undoStatus === filter.undoStatus);
        return { queryState: this.submissionState, ids: found.map(({ id }) => id) };
      }
      case "EmailSubmission/get":
        return { list: this.submissions.filter(({ id }) => ids.includes(id)) };
      case "EmailSubmission/set": {
        const email = this.emails.find(({ id }) => id === create?.message?.emailId);
        if (ifInState !== this.submissionState) return "stateMismatch";
        if (isRefused || !email) return { notCreated: { message: { type: email ? "rateLimit" : "invalidProperties" } } };
        const id = (this.submissionState = `s${++lastId}`);
        this.submissions.push({ id, emailId: email.id, undoStatus: "final" });
        this.delivered.push(email.bodyValues.text.value);
        return { created: { message: { id } } };
      }
      default:
        throw new Error(`the test's server lacks ${name}`);
    }
  }
}

/** Puts a new server, the clock and an empty storage in the place of the browser's. */
export function startServer(): Server {
  const server = new Server();
  const items = new Map<string, string>();
  const localStorage = { getItem: (key: string) => items.get(key) ?? null, setItem: items.set.bind(items), removeItem: items.delete.bind(items) };
  Object.assign(globalThis, { fetch: server.fetch.bind(server), localStorage, setTimeout, clearTimeout: (id: number) => timers.delete(id) });
  Date.now = () => now;
  const list = ["drafts", "sent", "trash"].map((role) => specified<Mailbox>({ id: role, role, name: role, parentId: null }));
  storeOf(start.accountId).putMailboxes({ list, state: "" });
  return server;
}
