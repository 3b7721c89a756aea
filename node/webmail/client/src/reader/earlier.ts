// Gives the texts of earlier messages to the search for quoted history.

import type { EmailBodyPart } from "../core";
import { knownOf, type Known } from "../safe";
import type { Content } from "./message";

/** No further message is parsed after so many characters. */
const COMPARED_CHARACTERS = 1 << 20;
const COMPARED_PARTS = 20;

const prepared = new WeakMap<EmailBodyPart[], Known>();

/** Yields each message as its HTML and as its plain text, because a reply may quote either. */
export function* knownTexts(contents: Content[]): Generator<Known> {
  let left = COMPARED_CHARACTERS;
  for (const { htmlBody, textBody, bodyValues, attachments } of contents) {
    for (const body of [htmlBody, textBody]) {
      const parts = body.slice(0, COMPARED_PARTS).map(({ partId, type }) => ({ type, text: bodyValues[partId ?? ""]?.value ?? "" }));
      if (left < 0) return;
      left -= parts.reduce((sum, { text }) => sum + text.length, 0);
      const known = prepared.get(body) ?? joined(parts.map(({ type, text }) => knownOf(text, type === "text/html")), [...body, ...attachments]);
      prepared.set(body, known);
      yield known;
    }
  }
}

function joined(texts: Known[], parts: EmailBodyPart[]): Known {
  const files = new Set(parts.filter(({ type }) => type.startsWith("image/")).map(({ partId }) => partId)).size;
  return {
    essence: texts.map(({ essence }) => essence).join(""),
    pictures: Math.max(files, texts.reduce((sum, { pictures }) => sum + pictures, 0)),
    marked: texts.flatMap(({ marked }) => marked ?? []),
  };
}
