// Chooses and orders the suggestions for what the user has typed.

import { keyOf } from "./recipients";
import type { Recipient } from "./recipients";

/** A person's address, a room, or a group of contacts with the addresses of its members. */
export interface Candidate {
  key: string;
  kind: "person" | "room" | "group";
  name: string;
  recipients: Recipient[];
  /** Further text by which it is found, such as a nickname. */
  aliases?: string;
  /** How often and how recently the user has written to it. */
  weight?: number;
}

const SUGGESTIONS = 8;
const WITHOUT_SPACES = /[\p{sc=Han}\p{sc=Hangul}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Thai}]/u;

/** What is typed for the letters that Unicode does not decompose. The server's search has the same list. */
const TYPED: Record<string, string> = { ı: "i", ß: "ss", æ: "ae", œ: "oe", ø: "o", ł: "l", đ: "d", ð: "d", ħ: "h", þ: "th", ς: "σ", ی: "ي", ى: "ي", ک: "ك" };

/** Returns a text without case, accents, and the forms of apostrophes and hyphens. */
function fold(text: string): string {
  const plain = text.replace(/[´ʹʻʼ‘-‛′]/g, "'").replace(/[‐-―−]/g, "-").normalize("NFKD").toLowerCase();
  return plain.replace(/[\p{M}\p{Cf}]/gu, "").replace(/\P{ASCII}/gu, (letter) => TYPED[letter] ?? letter);
}

function hasWordStart(text: string, word: string): boolean {
  if (WITHOUT_SPACES.test(word) || /^[@.]/.test(word)) return text.includes(word);
  for (let at = text.indexOf(word); at >= 0; at = text.indexOf(word, at + 1)) {
    if (!/[\p{L}\p{N}]/u.test(text.charAt(at - 1))) return true;
  }
  return false;
}

/** Returns 3 if the name or the address begins with the words, 2 if parts of them do, 1 for other matches, or 0. */
function quality({ kind, name, recipients, aliases = "" }: Candidate, words: string[]): number {
  const address = kind === "group" ? "" : fold(recipients[0]?.email ?? "");
  const folded = fold(name);
  const isIn = (text: string) => words.every((word) => hasWordStart(text, word));
  if ([folded, address].some((text) => text.startsWith(words.join(" ")))) return 3;
  if (isIn(`${folded} ${address.split("@", 1).join()}`)) return 2;
  return isIn(`${folded} ${address} ${fold(aliases)}`) ? 1 : 0;
}

export function candidateOf(recipient: Recipient, more?: Partial<Candidate>): Candidate {
  return { key: keyOf(recipient), kind: "person", name: recipient.name ?? "", recipients: [recipient], ...more };
}

/** Returns the best candidates that add a recipient. Of those with one key, the first gives the name. */
export function rank(candidates: Candidate[], text: string, chosen: Recipient[]): Candidate[] {
  const words = fold(text).split(/\s+/).filter(Boolean);
  if (words.length === 0) return [];
  const merged = new Map<string, Candidate>();
  for (const one of candidates) {
    const known = merged.get(one.key);
    merged.set(one.key, known ? { ...(known.name ? known : one), weight: (known.weight ?? 0) + (one.weight ?? 0) } : one);
  }
  const taken = new Set(chosen.map(keyOf));
  return [...merged.values()]
    .map((one) => ({ one, match: quality(one, words), weight: one.weight ?? 0 }))
    .filter(({ one, match }) => match > 0 && one.recipients.some((recipient) => !taken.has(keyOf(recipient))))
    .sort((a, b) => Math.min(b.match, 2) - Math.min(a.match, 2) || b.weight - a.weight || b.match - a.match || a.one.name.localeCompare(b.one.name))
    .slice(0, SUGGESTIONS)
    .map(({ one }) => one);
}
