// Decodes a text file, which seldom names its charset.

/** What Windows writes for these languages. For all others, it is taken to be Windows-1252. */
const LEGACY: [RegExp, string][] = [
  [/^zh-(tw|hk|hant)/i, "big5"],
  [/^zh/, "gb18030"],
  [/^ja/, "shift_jis"],
  [/^ko/, "euc-kr"],
  [/^(ru|uk|bg)/, "windows-1251"],
  [/^(pl|cs|sk|hu|sl|hr|ro)/, "windows-1250"],
];

/** Recognises UTF-16 by its byte order mark, or by the zeros in Latin letters. */
function utf16Of(octets: Uint8Array): string | undefined {
  const [first, second, third, fourth] = octets;
  if ((first === 0xff && second === 0xfe) || (first && second === 0 && third && fourth === 0)) return "utf-16le";
  return (first === 0xfe && second === 0xff) || (first === 0 && second && third === 0 && fourth) ? "utf-16be" : undefined;
}

/** Decodes text in the named charset, or else as UTF-8, or else in the old charset of the reader's language. */
export function decodeText(buffer: ArrayBuffer, charset: string | null | undefined, language: string): string {
  const octets = new Uint8Array(buffer);
  const decode = (name: string) => new TextDecoder(name).decode(octets);
  // The server names US-ASCII for a file without a charset, and programs name UTF-8 without looking.
  const named = utf16Of(octets) ?? (/^(us-ascii|utf-?8)$/i.test(charset ?? "") ? undefined : charset);
  try {
    if (named) return decode(named);
  } catch {
    // The browser does not know the charset.
  }
  const text = decode("utf-8");
  const faults = text.split("\ufffd").length - 1;
  const isUtf8 = 2 * faults <= text.replace(/\p{ASCII}+/gu, "").length;
  return isUtf8 ? text : decode(LEGACY.find(([pattern]) => pattern.test(language))?.[1] ?? "windows-1252");
}
