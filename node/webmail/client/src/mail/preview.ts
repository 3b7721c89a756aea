// Removes from a preview what mail programs have added to the writer's words. The server has left out quoted lines.

import type { Message } from "./message";

const FORWARDED = /-{2,} ?(?:Forwarded message|Original message|转发的邮件|原始邮件) ?-{2,}/iu;
/** The line above a quote. It has a time or an address, which a sentence of the writer rarely has. */
const ATTRIBUTIONS = [/\bOn (?:(?!\bOn ).)*? wrote:/gu, /在 ?\d{4}.*?写道[:：]/gu];
/** The form of that line that begins with the name. Only a known name can be told from the words before it. */
const AFTER_NAME = /(?:<[^\s<>]+>|[\w.+-]+@[\w.-]+) ?于.*?写道[:：]/u;
const IMAGE = /\[(?:image|cid):[^\]]*(?:\]|$)|\[(?:image|[^[\]]*\.(?:png|jpe?g|gif|webp))\]/giu;
/** Rules, and the invisible characters with which newsletters fill their previews. */
const FILLER = /[-=_*]{4,}|(?<!\S)\p{Default_Ignorable_Code_Point}+(?!\S)/gu;

function withoutAttribution(text: string, names: readonly string[]): string {
  const rest = ATTRIBUTIONS.reduce((left, pattern) => left.replace(pattern, (line) => (/\d:\d\d|@/u.test(line) ? "" : line)), text);
  const [before = "", ...after] = rest.split(AFTER_NAME);
  const words = before.trimEnd();
  const name = after.length > 0 ? names.find((one) => words.endsWith(one)) : undefined;
  return [name ? words.slice(0, -name.length) : words, ...after].join(" ");
}

export function previewOf({ preview = "", to }: Pick<Message, "preview" | "to">): string {
  const names = (to ?? []).flatMap(({ name }) => name || []);
  const parts = preview.split(FORWARDED).map((part) => withoutAttribution(part, names).replace(IMAGE, " ").replace(FILLER, " "));
  return parts.map((part) => part.replace(/\s+/gu, " ").trim()).find(Boolean) ?? "";
}
