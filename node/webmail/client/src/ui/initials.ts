// The letters and the colour that stand for a person.

/** Returns the initials of the first and the last word. A Chinese, Japanese or Korean name gives its first character. */
export function initialsOf(name: string | null | undefined, email: string): string {
  const wordsOf = (text: string) => text.replace(/[(<[].*|@.*/s, "").match(/[\p{L}\p{N}][\p{L}\p{N}\p{M}'’-]*/gu);
  const words = wordsOf(name ?? "") ?? wordsOf(email) ?? ["?"];
  const [first = "", ...others] = words.map((word) => [...word][0] ?? "");
  const isIdeographic = /[\p{Script=Han}\p{Script=Hangul}\p{Script=Hiragana}\p{Script=Katakana}]/u.test(first);
  return (isIdeographic ? first : first + (others.at(-1) ?? "")).toUpperCase();
}

/** Returns a hue in degrees that is always the same for an address. */
export function hueOf(email: string): number {
  let hash = 0;
  for (const character of email.toLowerCase()) hash = (hash * 31 + character.charCodeAt(0)) % 65521;
  return (hash % 12) * 30 + 5;
}
