// The responses that the boot script has requested while the program was still loading.

interface EarlyResponses {
  /** Each resolves to the parsed body, or to `undefined` after a failure. */
  session?: Promise<unknown>;
  mailboxes?: Promise<unknown>;
  texts?: Promise<unknown>;
}

declare global {
  var sternaEarly: EarlyResponses | undefined;
}

/** Returns an early response, at most once. */
export function takeEarly(name: keyof EarlyResponses): Promise<unknown> | undefined {
  const response = globalThis.sternaEarly?.[name];
  delete globalThis.sternaEarly?.[name];
  return response;
}
