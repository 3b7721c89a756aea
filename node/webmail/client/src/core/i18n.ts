// Texts in the user's language. The English text is the key under which its translation is looked up.

import { type ReadonlySignal, signal } from "@preact/signals";
import { formatNumber, regionalVariant } from "./region";

type Values = Record<string, string | number>;

/** The section `webmail` of a catalogue. A text with a count may have a form for each plural category of CLDR. */
export type Translations = Record<string, string | Record<string, string>>;

const current = signal("en");
let translations: Translations = {};

/** The tag of the language that is shown. */
export const language: ReadonlySignal<string> = current;

/** Shows the texts in a language. `language.ts` loads its translations. */
export function showLanguage(tag: string, texts: Translations = {}): void {
  translations = texts;
  current.value = tag;
}

/** Returns the locale for words that `Intl` supplies. Digits follow `region.ts`. */
export function locale(): string {
  return regionalVariant(current.value);
}

/** Returns a form of a translation. It is empty if the catalogue has none. */
function translated(text: string, category: string): string {
  // Reading the signal shows the text again in another language.
  const found = current.value ? translations[text] : undefined;
  return (typeof found === "object" ? found[category] || found.other : found) ?? "";
}

const withoutContext = (text: string) => text.replace(/\|[\w -]+$/, "");
const filled = (text: string, values: Values) => text.replace(/\{(\w+)\}/g, (whole, name: string) => String(values[name] ?? whole));

/** Translates a text, and replaces each `{name}`. An ending such as `|folder` tells equal texts apart and is not shown. */
export function t(text: string, values: Values = {}): string {
  return filled(translated(text, "other") || withoutContext(text), values);
}

/** Translates a text with `{count}`. A catalogue lists its forms under `other`. */
export function plural(count: number, one: string, other: string, values: Values = {}): string {
  const form = translated(other, new Intl.PluralRules(current.value).select(count));
  return filled(form || withoutContext(count === 1 ? one : other), { count: formatNumber(count), ...values });
}

/** Keeps the direction of foreign text from affecting the sentence around it. */
export function isolate(text: string): string {
  // The text's own controls could end the isolation early.
  return `\u2068${text.replace(/[\u202a-\u202e\u2066-\u2069]/g, "")}\u2069`;
}
