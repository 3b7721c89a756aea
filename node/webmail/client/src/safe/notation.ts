// Writes as characters what formatting alone says: raised, lowered and struck text, and the letters of symbol fonts.

const DIGITS = "0123456789+-−";
const RAISED = "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻";
const LOWERED = "₀₁₂₃₄₅₆₇₈₉₊₋₋";
/** A longer text is small print, or has its font by accident. */
const SIGN_CHARACTERS = 8;
const ORDINAL = /^(st|nd|rd|th|er|re|ère|ème)$/;

/** For each font, characters and what it draws for them. */
const FONTS = new Map<string, [string, string]>([
  ["symbol", ["abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ£³¹»´¸¥¬®Öå", "αβχδεφγηιϕκλμνοπθρστυϖωξψζΑΒΧΔΕΦΓΗΙϑΚΛΜΝΟΠΘΡΣΤΥςΩΞΨΖ≤≥≠≈×÷∞←→√∑"]],
  ["wingdings", ["JLßàçèûüýþ", "☺☹←→←→✗✓☒☑"]],
]);

function translated(text: string, from: string, to: string): string {
  return text.replace(/\S/g, (character) => to[from.indexOf(character)] ?? character);
}

/** Returns a text for a plain message, such as `10³`, `x^n` and `~~100~~`. */
export function withNotation({ data, parentElement }: Text): string {
  const core = data.trim();
  if (core === "" || !parentElement) return data;
  let written = core;
  const shifted = core.length > SIGN_CHARACTERS ? null : parentElement.closest('sup, sub, [style*="align: su"], [style*="align:su"]');
  if (shifted instanceof HTMLElement) {
    const isRaised = shifted.localName === "sup" || shifted.style.verticalAlign === "super";
    if (/^[\d+−-]+$/.test(core)) written = translated(core, DIGITS, isRaised ? RAISED : LOWERED);
    else if (!ORDINAL.test(core) && /^[\p{L}\d+−-]/u.test(core)) written = (isRaised ? "^" : "_") + (core.length > 1 ? `(${core})` : core);
  }
  if (parentElement.closest('s, strike, del, [style*="line-through"]')) written = written.replace(/\S(.*\S)?/g, "~~$&~~");
  return data.replace(core, () => written);
}

/** Replaces what is written in a symbol font, which most devices lack, by the characters that it stands for. */
export function replaceSymbols(root: Element): void {
  const texts = root.ownerDocument.createTreeWalker(root, NodeFilter.SHOW_TEXT);
  while (texts.nextNode()) {
    const text = texts.currentNode;
    const value = text.nodeValue ?? "";
    const { length } = value.trim();
    const owner = length > 0 && length <= SIGN_CHARACTERS ? text.parentElement?.closest<HTMLElement>('font[face], [style*="font-family" i]') : null;
    const family = owner?.style.fontFamily.replaceAll('"', "") ?? "";
    const font = FONTS.get((family || (owner?.getAttribute("face") ?? "")).toLowerCase().split(",")[0] ?? "");
    // The marker of a list is read as Word has written it.
    if (!font || text.parentElement?.closest('[style*="mso-list"][style*="Ignore" i]')) continue;
    // Word also writes these characters in the private use area.
    const unshifted = (character: string) => String.fromCharCode(character.charCodeAt(0) - 0xf000);
    text.nodeValue = translated(value.replace(/[\uf021-\uf0ff]/g, (one) => (font[0].includes(unshifted(one)) ? unshifted(one) : one)), ...font);
  }
}
