// Requests to the server, and the rules for repeating them.
//
// - A read is retried until it succeeds.
// - A write is sent once, because a lost response does not tell whether it was carried out. One that is declared
//   idempotent is retried for a limited time.
// - A request that was refused for its login has had no effect. It waits for a new login and is then repeated.

import { checkConnection, isLoggedOut, loggedIn } from "./connection";
import { RequestError } from "./errors";
import { start } from "./start";
import { backOff, backoffMs } from "./wait";

/** How long an idempotent write is retried. The cluster replaces a failed leader within this time. */
const WRITE_RETRY_MS = 30_000;
/** How long a response may take to begin. The server itself waits up to 30 seconds for memory and 20 for an index. */
const RESPONSE_TIMEOUT_MS = 60_000;

export interface RequestOptions {
  signal?: AbortSignal;
  /** Declares that carrying out this write twice has the same effect as once. */
  idempotent?: boolean;
  /** `false` turns off the retries after a failure. */
  retry?: boolean;
  /** Lets a small request outlive the page. */
  keepalive?: boolean;
}

/** Runs `attempt` by the rules of this module. `attempt` reports a failure as a `RequestError`. */
export async function persist<T>(attempt: () => Promise<T>, isWrite: boolean, options: RequestOptions): Promise<T> {
  const { signal } = options;
  const mayRetry = options.retry !== false && (!isWrite || options.idempotent === true);
  let firstFailure: number | undefined;
  for (let failures = 1; ; failures++) {
    if (isLoggedOut()) await loggedIn(signal);
    signal?.throwIfAborted();
    const token = start.csrfToken;
    try {
      return await attempt();
    } catch (error) {
      signal?.throwIfAborted();
      if (!(error instanceof RequestError)) throw error;
      if (error.status === 401 || error.status === 403) {
        const found = await checkConnection();
        if (isLoggedOut() || token !== start.csrfToken) continue;
        if (found === "online") throw error;
      } else {
        if (!error.isTemporary) throw error;
        void checkConnection();
        firstFailure ??= Date.now();
        if (!mayRetry || (isWrite && Date.now() - firstFailure > WRITE_RETRY_MS)) throw error;
      }
      await backOff(backoffMs(failures), signal);
    }
  }
}

export interface HttpOptions extends RequestOptions {
  /** The default is POST with `json`, and else GET. */
  method?: string;
  json?: unknown;
  headers?: Record<string, string>;
}

/** Sends a request once, and reads its whole response with `read`, so that a broken body is a failure too. */
export async function exchange<T>(path: string, options: HttpOptions, read: (response: Response) => Promise<T>): Promise<T> {
  const hasBody = options.json !== undefined;
  const body = hasBody ? JSON.stringify(options.json) : undefined;
  const controller = new AbortController();
  const abort = () => controller.abort();
  const timer = setTimeout(abort, RESPONSE_TIMEOUT_MS);
  options.signal?.addEventListener("abort", abort);
  try {
    const response = await fetch(path, {
      method: options.method ?? (hasBody ? "POST" : "GET"),
      headers: { ...options.headers, "X-CSRF-Token": start.csrfToken, ...(hasBody && { "Content-Type": "application/json" }) },
      body,
      // Otherwise the browser would keep downloaded mail on disk after the logout.
      cache: "no-store",
      keepalive: options.keepalive,
      signal: controller.signal,
    });
    clearTimeout(timer);
    if (!response.ok) throw RequestError.of(response.status, await response.text());
    return await read(response);
  } catch (error) {
    throw error instanceof RequestError ? error : new RequestError(0);
  } finally {
    clearTimeout(timer);
    options.signal?.removeEventListener("abort", abort);
  }
}

/** Returns a successful response whose body has arrived. Each method but GET is a write. */
export function http(path: string, options: HttpOptions = {}): Promise<Response> {
  const isWrite = (options.method ?? (options.json === undefined ? "GET" : "POST")) !== "GET";
  const read = async (response: Response) => {
    const body = await response.blob();
    return new Response(body.size ? body : null, response);
  };
  return persist(() => exchange(path, options, read), isWrite, options);
}
