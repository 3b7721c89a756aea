// The empty message of a sender.

import { type Identity, preference, start, t } from "../core";
import type { Content } from "./content";
import { addressOf } from "./identities";
import { emptyLine, htmlOf, textToHtml } from "./markup";
import { signatureNode, signatureText } from "./signature";

export function prefersPlainText() {
  return preference("plainText", false);
}

export function required(identity: Identity | undefined): Identity {
  if (!identity) throw new Error(t("This account has no address to send from."));
  return identity;
}

/** Returns the signature in the form of a body, or an empty text. */
export function signatureOf(identity: Identity | undefined, isPlain: boolean): string {
  if (isPlain) return signatureText(identity);
  const node = signatureNode(identity);
  return node ? htmlOf(node) : "";
}

/** Returns the pieces that are not empty, each after an empty line. */
export function following(isPlain: boolean, ...pieces: string[]): string {
  return pieces.filter(Boolean).map((piece) => (isPlain ? "\n\n" : htmlOf(emptyLine())) + piece).join("");
}

/** Returns a message with the identity's settings and signature. Without one, the user's address stands in. `text` is plain. */
export function blank(identity: Identity | undefined, isPlain: boolean, text = ""): Content {
  const first = isPlain ? text : text ? textToHtml(text) : htmlOf(emptyLine());
  return {
    identityId: identity?.id ?? "",
    from: identity ? addressOf(identity) : { name: start.name || null, email: start.address },
    to: [],
    cc: [],
    bcc: identity?.bcc ?? [],
    replyTo: identity?.replyTo ?? [],
    subject: "",
    isPlain,
    body: first + following(isPlain, signatureOf(identity, isPlain)),
    parts: [],
    inReplyTo: [],
    references: [],
    answered: null,
    sharedDraft: null,
  };
}
