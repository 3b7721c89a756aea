// JMAP requests: typed method calls, with references to the results of earlier ones (RFC 8620 §3).

import { MethodError, SetFailure } from "../errors";
import { exchange, persist, type RequestOptions } from "../http";
import { specified } from "../json";
import { start } from "../start";
import { backOff, backoffMs } from "../wait";
import { capabilitiesFor } from "./capabilities";
import { takeEarly } from "./early";
import type { Mailbox } from "./mail";
import type { ArgsOf, MethodName, ResultOf } from "./methods";
import { followSessionState, limits } from "./session";
import type { GetResult, SetError, SetResult } from "./standard";

type Invocation = [name: string, args: unknown, id: string];

interface JmapResponse {
  methodResponses: Invocation[];
  sessionState: string;
}

/** How often a request is repeated while a method answers `serverUnavailable`. The backoffs add up to about 25 s. */
const UNAVAILABLE_RETRIES = 7;

const WRITES = /\/(set|import|copy|upload)$/;

/** A part of an earlier call's result (RFC 8620 §3.7). */
export class Reference {
  constructor(
    readonly resultOf: string,
    readonly name: string,
    readonly path: string,
  ) {}
}

type WithReferences<Args> = { [Key in keyof Args]: Args[Key] | Reference };

/** A method call of a batch. It has its result once the batch has been sent. */
export class Call<Result> {
  constructor(
    private readonly name: string,
    private readonly id: string,
    private readonly responses: () => Invocation[],
  ) {}

  ref(path: string): Reference {
    return new Reference(this.id, this.name, path);
  }

  private find(name: string): unknown {
    return this.responses().find((response) => response[0] === name && response[2] === this.id)?.[1];
  }

  get error(): MethodError | undefined {
    if (this.find(this.name)) return undefined;
    const error = specified<SetError | undefined>(this.find("error"));
    return new MethodError(error?.type ?? "serverFail", error?.description);
  }

  /** Throws if the call has failed. */
  get result(): Result {
    const { error } = this;
    if (error) throw error;
    return specified<Result>(this.find(this.name));
  }

  /** Returns the result of a method that the server has called as part of this call. */
  implicit<Name extends MethodName>(name: Name): ResultOf<Name> | undefined {
    return specified<ResultOf<Name> | undefined>(this.find(name));
  }
}

export class Batch {
  private readonly calls: Invocation[] = [];
  private responses: Invocation[] = [];

  add<Name extends MethodName, const Property extends string = string>(
    name: Name,
    args: WithReferences<ArgsOf<Name>> & { properties?: readonly Property[] | Reference | null },
  ): Call<ResultOf<Name, Property>> {
    const id = String(this.calls.length);
    const entries = Object.entries<unknown>(args).map(([key, value]) => [value instanceof Reference ? `#${key}` : key, value]);
    this.calls.push([name, Object.fromEntries(entries), id]);
    return new Call(name, id, () => this.responses);
  }

  /** Sends the calls. More than the server accepts at once take several requests, which references cannot span. */
  async send(options: RequestOptions = {}): Promise<void> {
    const size = limits().maxCallsInRequest;
    this.responses = [];
    for (let first = 0; first < this.calls.length; first += size) {
      this.responses.push(...(await request(this.calls.slice(first, first + size), options)));
    }
  }
}

async function request(methodCalls: Invocation[], options: RequestOptions): Promise<Invocation[]> {
  const names = methodCalls.map(([name]) => name);
  const isWrite = names.some((name) => WRITES.test(name));
  const mayRetry = options.retry !== false && (!isWrite || options.idempotent);
  const json = { using: capabilitiesFor(names), methodCalls };
  const attempt = () => exchange<unknown>("/jmap/api", { ...options, json }, (response) => response.json());
  for (let failures = 1; ; failures++) {
    const { methodResponses, sessionState } = specified<JmapResponse>(await persist(attempt, isWrite, options));
    followSessionState(sessionState);
    const isUnavailable = methodResponses.some(
      ([name, args]) => name === "error" && specified<SetError>(args).type === "serverUnavailable",
    );
    if (!isUnavailable || !mayRetry || failures > UNAVAILABLE_RETRIES) return methodResponses;
    await backOff(backoffMs(failures), options.signal);
  }
}

/** Sends one method call and returns its result. */
export async function call<Name extends MethodName, const Property extends string = string>(
  name: Name,
  args: ArgsOf<Name, Property>,
  options?: RequestOptions,
): Promise<ResultOf<Name, Property>> {
  const batch = new Batch();
  const only = batch.add<Name, Property>(name, args);
  await batch.send(options);
  return only.result;
}

/** Returns the result of a `/set`, or throws the first refusal in it. */
export function checkSet<Result extends Pick<SetResult<unknown>, "notCreated" | "notUpdated" | "notDestroyed">>(result: Result): Result {
  const [error] = [result.notCreated, result.notUpdated, result.notDestroyed].flatMap((errors) => Object.values(errors ?? {}));
  if (error) throw new SetFailure(error.type, error.description, error.properties);
  return result;
}

/** Returns the user's own mailboxes, from the boot script's request if that has succeeded. */
export async function firstMailboxes(): Promise<GetResult<Mailbox>> {
  const [first] = specified<JmapResponse | undefined>(await takeEarly("mailboxes"))?.methodResponses ?? [];
  if (first?.[0] === "Mailbox/get") return specified<GetResult<Mailbox>>(first[1]);
  return call("Mailbox/get", { accountId: start.accountId, ids: null });
}
