// Turns the errors of the filter's and the senders' routes into sentences.

import { RequestError, errorText, isObject, isolate, t } from "../core";

/** A failure with a sentence for the user. `field` names the part of the request that has caused it. */
export class Refusal extends Error {
  constructor(
    message: string,
    readonly kind = "",
    readonly field = "",
  ) {
    super(message);
  }
}

/** The messages of the server that follow from what users commonly enter. */
const SENTENCES: [RegExp, (value: string) => string][] = [
  [/^the reply needs a text/, () => t("The reply needs a text.")],
  [/^the period ends before/, () => t("The period ends before it begins.")],
  [/^the condition needs a text/, () => t("The condition needs a text.")],
  [/^the condition needs a size/, () => t("The condition needs a size.")],
  [/^this is not the name of a header field/, () => t("This is not the name of a header field.")],
  [/^a rule needs an action/, () => t("A rule needs an action.")],
  [/^a rule that rejects/, () => t("A rule that rejects a message can do nothing else.")],
  [/^the domain allows no forwarding/, () => t("The domain allows forwarding only to its own addresses.")],
  [/^"(.*)" is not a mail address$/, (value) => t("{value} is not a mail address.", { value })],
  [/^"(.*)" is neither an address nor a domain$/, (value) => t("{value} is neither an address nor a domain.", { value })],
  [/^(\S+) leads back to this account$/, (value) => t("{value} leads back to this account.", { value })],
  [/^(\S+) does not exist$/, (value) => t("{value} does not exist.", { value })],
  [/^the current password is wrong/, () => t("The password is wrong.")],
  [/^the code is wrong/, () => t("The code is wrong, or was used before.")],
];

export function refusalOf(error: unknown): Refusal {
  const view = error instanceof RequestError && !error.isTemporary && isObject(error.body) ? error.body.error : undefined;
  if (!isObject(view)) return new Refusal(errorText(error));
  const [message = "", kind, field] = [view.message, view.kind, view.field].map((value) => (typeof value === "string" ? value : ""));
  if (kind === "changed") return new Refusal(t("This was changed elsewhere in the meantime. Reload the page."), kind);
  const [pattern, sentence] = SENTENCES.find(([one]) => one.test(message)) ?? [];
  const text = sentence?.(isolate(pattern?.exec(message)?.[1] ?? "")) ?? t("The server refused this: {reason}", { reason: message });
  return new Refusal(text, kind, field);
}
