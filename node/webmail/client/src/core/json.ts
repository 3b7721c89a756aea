// Narrowing of parsed JSON.

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Gives a value from our own server, or from another tab of this program, the type that its protocol specifies. */
export function specified<T>(value: unknown): T {
  // eslint-disable-next-line @typescript-eslint/consistent-type-assertions -- The only unchecked conversion.
  return value as T;
}

/** Returns `undefined` for a text that is not JSON. */
export function parseJson(text: string | null | undefined): unknown {
  try {
    return JSON.parse(text ?? "");
  } catch {
    return undefined;
  }
}
