// Finds out whether a text announces an attachment.

import { t } from "../core";

const MENTION = /\b(attach(ed|ing|ments?)|enclosed|(I|we)(['’]ll| will)? attach)\b|附件|附上|随附|附档/i;
/** Scripts without spaces between words. */
const UNSPACED = /^[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}\p{sc=Lao}\p{sc=Khmer}\p{sc=Myanmar}]/u;

/** `text` is what the user has written, without quotes and signature. */
export function mentionsAttachment(text: string): boolean {
  // The catalogue has the beginnings of such words in the user's language.
  const beginnings = t("attached, enclosed|words that announce a file").toLowerCase().split(/[,，、،]/u).map((word) => word.trim());
  const spaced = ` ${text.toLowerCase().replace(/[^\p{L}\p{M}]+/gu, " ")}`;
  return MENTION.test(text) || beginnings.some((word) => word && spaced.includes(UNSPACED.test(word) ? word : ` ${word}`));
}

/** Returns a plain text without quoted lines, and without its signature or a forwarded message. */
export function ownWords(text: string): string {
  const [own = ""] = text.split(/^(?:-- |-{5,} .* -{5,})$/m);
  return own.replace(/^>.*$/gm, "");
}
