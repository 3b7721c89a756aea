// The failures of requests, and their sentences for the user.

import { t } from "./i18n";
import { isObject, parseJson } from "./json";

/** An HTTP request has failed. */
export class RequestError extends Error {
  /** `status` is 0 if no complete response has arrived. */
  constructor(
    readonly status: number,
    readonly detail = "",
    readonly body?: unknown,
  ) {
    super(detail || `HTTP status ${status}`);
  }

  /** Reads a problem document (RFC 7807). */
  static of(status: number, body: string): RequestError {
    const problem = parseJson(body);
    return new RequestError(status, isObject(problem) && typeof problem.detail === "string" ? problem.detail : "", problem);
  }

  /** Whether the server may have carried out the request. */
  get isUncertain(): boolean {
    return this.status === 0 || this.status >= 500;
  }

  /** Whether the node, or a proxy in front of it, cannot answer at present. */
  get isTemporary(): boolean {
    return [0, 408, 502, 503, 504].includes(this.status);
  }
}

/** A JMAP method has failed (RFC 8620 §3.6.2). */
export class MethodError extends Error {
  constructor(
    readonly type: string,
    readonly description?: string | null,
  ) {
    super(description ?? type);
  }
}

/** A `/set` has refused an object (RFC 8620 §5.3). */
export class SetFailure extends MethodError {
  constructor(
    type: string,
    description?: string | null,
    readonly properties?: string[] | null,
  ) {
    super(type, description);
  }
}

export function isAbort(error: unknown): boolean {
  return error instanceof DOMException && error.name === "AbortError";
}

function methodErrorText(error: MethodError): string {
  switch (error.type) {
    case "serverUnavailable":
      return t("The server is busy. Try again in a moment.");
    case "forbidden":
    case "accountReadOnly":
      return t("You do not have permission to do this.");
    case "notFound":
    case "accountNotFound":
    case "blobNotFound":
      return t("It no longer exists, or is no longer shared with you.");
    case "overQuota":
      return t("The storage is full. Delete something and try again.");
    case "tooLarge":
    case "requestTooLarge":
      return t("It is too large for the server.");
    case "rateLimit":
      return t("Too many requests. Try again later.");
    case "stateMismatch":
      return t("It was changed elsewhere in the meantime. Try again.");
    case "alreadyExists":
      return t("It exists already.");
    default:
      return t("The server refused this: {reason}", { reason: error.message });
  }
}

export function errorText(error: unknown): string {
  if (error instanceof MethodError) return methodErrorText(error);
  if (error instanceof RequestError) {
    // A proxy's 502 has no problem document. Ours reports the failure of a site that it has asked for the user.
    if (error.status === 502 && error.detail) return t("The other site has refused, or cannot be reached.");
    if (error.isTemporary) return t("The server cannot be reached. Try again in a moment.");
    if (error.status === 413) return t("It is too large for the server.");
    if (error.status === 429) return t("Too many requests. Try again later.");
    return t("The server refused this: {reason}", { reason: error.message });
  }
  // The program's own errors carry a sentence. Subclasses such as `TypeError` come from a fault.
  const isFault = [TypeError, RangeError, SyntaxError, ReferenceError, DOMException].some((kind) => error instanceof kind);
  return error instanceof Error && !isFault ? error.message : t("Something went wrong.");
}
