// Removes from a preview what mail programs have added to the writer's words. The server has left out quoted lines.

import type { Message } from "./message";

/** In other languages, such a line is known by the field that follows it. */
const FORWARDED = /-{2,} ?(?:Forwarded message|Original message|转发的邮件|原始邮件) ?-{2,}|-{3,} ?\p{L}[\p{L}\p{M}'’ ]{2,40}-{3,}(?= ?[\p{L}\p{M}]{1,12} ?[:：])/iu;
/** The line above a quote. It has a time or an address, which a sentence of the writer rarely has. */
const ATTRIBUTIONS = [/\bOn (?:(?!\bOn ).)*? wrote:/gu, /在 ?\d{4}.*?写道[:：]/gu];
/** That line in any language: a short word and a weekday may precede its date, and its author follows the time. */
const LEAD = String.raw`(?:(?:[A-Z][a-z]?|Den|Dne) (?:[a-z]+\.?,? ){0,2}(?:\p{sc=Latin}+(?:\.,?|,) )?|\p{Ll}{2,3}\.?, )?`;
const DATE = String.raw`\d\d?[./-]\d\d?[./-]\d{2,4}|\d\d?\.? (?:[\p{L}\p{M}]+\.? ){1,3}\d{4}|\d{4}[./年년-]`;
const ANY_ATTRIBUTION = new RegExp(String.raw`(?<![\p{L}\d])${LEAD}(?:${DATE})[^:]{0,30}\d:\d\d(?::\d\d)?([^:：]{1,150})[:：](?= |$)`, "gu");
/** The form of that line that begins with the name. Only a known name can be told from the words before it. */
const AFTER_NAME = /(?:<[^\s<>]+>|[\w.+-]+@[\w.-]+) ?于.*?写道[:：]/u;
const IMAGE = /\[(?:image|cid):[^\]]*(?:\]|$)|\[(?:image|[^[\]]*\.(?:png|jpe?g|gif|webp))\]/giu;
/** Rules, and the invisible characters with which newsletters fill their previews. */
const FILLER = /[-=_*]{4,}|(?<!\S)\p{Default_Ignorable_Code_Point}+(?!\S)/gu;

function withoutAttribution(text: string, names: readonly string[]): string {
  const rest = ATTRIBUTIONS.reduce((left, pattern) => left.replace(pattern, (line) => (/\d:\d\d|@/u.test(line) ? "" : line)), text);
  // A sentence of the writer may have a date and a name too, but then it goes on.
  const isAttribution = (author: string, isLast: boolean) => /<[^\s<>]+@[^\s<>]+>/u.test(author) || (isLast && names.some((one) => author.includes(one)));
  const [before = "", ...after] = rest
    .replace(ANY_ATTRIBUTION, (line: string, author: string, at: number) => (isAttribution(author, /^\s*(?:--\s.*)?$/u.test(rest.slice(at + line.length))) ? "" : line))
    .split(AFTER_NAME);
  const words = before.trimEnd();
  const name = after.length > 0 ? names.find((one) => words.endsWith(one)) : undefined;
  return [name ? words.slice(0, -name.length) : words, ...after].join(" ");
}

export function previewOf({ preview = "", to }: Pick<Message, "preview" | "to">): string {
  const names = (to ?? []).flatMap(({ name }) => name || []);
  const parts = preview.split(FORWARDED).map((part) => withoutAttribution(part, names).replace(IMAGE, " ").replace(FILLER, " "));
  return parts.map((part) => part.replace(/\s+/gu, " ").trim()).find(Boolean) ?? "";
}
