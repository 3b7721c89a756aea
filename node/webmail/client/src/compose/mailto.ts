// Reads mailto: URLs (RFC 6068).

import { parseRecipients } from "../contacts/recipients";
import type { Address } from "./content";

export interface Mailto {
  to: Address[];
  cc: Address[];
  bcc: Address[];
  subject: string;
  text: string;
}

/** A plus sign stands for itself, unlike in a form. Broken escapes stay as they are. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** Other fields than recipients, subject and body are ignored, because a link must not choose a sender or a file. */
export function parseMailto(url: string): Mailto {
  const [, path = "", query = ""] = /^mailto:([^?#]*)(?:\?([^#]*))?/i.exec(url.trim()) ?? [];
  const fields = query.split("&").map((field) => {
    const [name = "", ...value] = field.split("=");
    return { name: decoded(name).toLowerCase(), value: decoded(value.join("=")) };
  });
  const values = (name: string) => fields.filter((field) => field.name === name).map((field) => field.value);
  return {
    to: [decoded(path), ...values("to")].flatMap((text) => parseRecipients(text)),
    cc: values("cc").flatMap((text) => parseRecipients(text)),
    bcc: values("bcc").flatMap((text) => parseRecipients(text)),
    subject: (values("subject")[0] ?? "").replace(/[\r\n]+/g, " "),
    text: (values("body")[0] ?? "").replace(/\r\n?/g, "\n"),
  };
}
