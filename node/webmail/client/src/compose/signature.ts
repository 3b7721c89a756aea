// Puts an identity's signature and other settings into a draft, and exchanges them for those of another.

import type { Identity } from "../core";
import { htmlToText, sanitizeForEditor, textToFragment } from "../safe";
import { type Content, distinct } from "./content";
import { addressOf } from "./identities";
import { FORWARD_CLASS, QUOTE_CLASS, SIGNATURE_CLASS, element, emptyLine, htmlOf, parse } from "./markup";

/** Returns the signature of a formatted message, if the identity has one. */
export function signatureNode(identity: Identity | undefined): HTMLElement | undefined {
  if (!identity || !(identity.htmlSignature || identity.textSignature).trim()) return undefined;
  const { htmlSignature, textSignature } = identity;
  const nodes = htmlSignature ? sanitizeForEditor(htmlSignature) : textToFragment(textSignature);
  return element("div", [nodes], SIGNATURE_CLASS);
}

/** Returns the signature of a plain message with its separator, or an empty text. */
export function signatureText(identity: Identity | undefined): string {
  const text = identity ? identity.textSignature || htmlToText(identity.htmlSignature) : "";
  return text.trim() ? `-- \n${text.replace(/^-- ?\r?\n/, "").trimEnd()}` : "";
}

function switchPlain(body: string, before: string, after: string): string {
  const at = before ? `\n${body}`.indexOf(`\n${before}`) : -1;
  if (at >= 0) return body.slice(0, at) + after + body.slice(at + before.length);
  if (!after || /^-- $/m.test(body)) return body;
  const quote = body.search(/^(.*[:：]\n>|-{5,} .* -{5,}$)/m);
  return quote < 0 ? `${body}\n\n${after}` : `${body.slice(0, quote)}${after}\n\n${body.slice(quote)}`;
}

function switchFormatted(body: string, before: HTMLElement | undefined, after: HTMLElement | undefined): string {
  const root = parse(body);
  const present = root.querySelector(`:scope > .${SIGNATURE_CLASS}`);
  const quote = root.querySelector(`:scope > :is(.${QUOTE_CLASS}, .${FORWARD_CLASS})`);
  const words = (node: Node | undefined) => node?.textContent?.replace(/[\s\u200B]/g, "") ?? "";
  // What the user has typed into the signature stays.
  if (present && words(present) !== words(before)) return body;
  if (present) present.replaceWith(...(after ? [after] : []));
  else if (after && quote) quote.before(after, emptyLine());
  else if (after) root.append(emptyLine(), after);
  return htmlOf(...root.childNodes);
}

/** Returns the changes by which a draft comes from another identity. */
export function switchIdentity(content: Content, before: Identity | undefined, after: Identity): Partial<Content> {
  return {
    identityId: after.id,
    from: addressOf(after),
    replyTo: after.replyTo ?? [],
    bcc: distinct([...distinct(content.bcc, before?.bcc ?? []), ...(after.bcc ?? [])]),
    body: content.isPlain
      ? switchPlain(content.body, signatureText(before), signatureText(after))
      : switchFormatted(content.body, signatureNode(before), signatureNode(after)),
  };
}
