// Finds out whether a text announces an attachment.

const MENTION = /\b(attach(ed|ing|ments?)|enclosed|(I|we)(['’]ll| will)? attach)\b|附件|附上|随附|附档/i;

/** `text` is what the user has written, without quotes and signature. */
export function mentionsAttachment(text: string): boolean {
  return MENTION.test(text);
}

/** Returns a plain text without quoted lines, and without its signature or a forwarded message. */
export function ownWords(text: string): string {
  const [own = ""] = text.split(/^(?:-- |-{5,} .* -{5,})$/m);
  return own.replace(/^>.*$/gm, "");
}
