// Gives each paragraph the direction of its script, where the sender has named none.

const RIGHT_TO_LEFT = /[\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc]/;
const PARAGRAPHS = "p, div, ul, ol, li, dd, dt, h1, h2, h3, h4, h5, h6, blockquote, pre, td, th";
/** The beginning of a text decides. */
const SAMPLE_CHARACTERS = 400;

/** Returns the direction of most words. The first letter would not do: a Hebrew sentence may begin with a brand. */
export function directionOf(text: string): "ltr" | "rtl" | undefined {
  const sample = text.trimStart().slice(0, SAMPLE_CHARACTERS).split(/\s+/);
  const words = sample.filter((word) => /\p{L}/u.test(word)).map((word) => RIGHT_TO_LEFT.test(word));
  if (words.length === 0) return undefined;
  const lead = 2 * words.filter(Boolean).length - words.length;
  return lead > 0 || (lead === 0 && words[0]) ? "rtl" : "ltr";
}

export function directParagraphs(body: HTMLElement): void {
  if (!RIGHT_TO_LEFT.test(body.textContent)) return;
  const all = [body, ...body.querySelectorAll<HTMLElement>(PARAGRAPHS)];
  for (const element of all.filter((one) => !one.closest('[dir]:not([dir="auto"]), [style^="direction"], [style*=" direction"]'))) {
    const direction = directionOf(element.textContent);
    if (direction) element.dir = direction;
  }
}
