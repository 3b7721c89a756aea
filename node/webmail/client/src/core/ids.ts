// Random identifiers.

/** Returns 128 random bits in hexadecimal. */
export function randomId(): string {
  const octets = crypto.getRandomValues(new Uint8Array(16));
  return Array.from(octets, (octet) => octet.toString(16).padStart(2, "0")).join("");
}
