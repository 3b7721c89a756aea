// Texts in the user's language. The English text is the key under which its translation is looked up.

import { type ReadonlySignal, signal } from "@preact/signals";
import type { Language } from "./appearance";

type Values = Record<string, string | number>;

const hasPage = typeof document !== "undefined";
const current = signal<Language>("en");
let chinese: Record<string, string> = {};

export const language: ReadonlySignal<Language> = current;

/** Shows the texts in a language. Chinese needs its translations once, which `language.ts` loads. */
export function showLanguage(chosen: Language, translations = chinese): void {
  chinese = translations;
  current.value = chosen;
}

/** Returns the locale for `Intl`: the browser's regional variant of the language, if it has one. */
export function locale(): string {
  const chosen = current.value;
  if (chosen === "zh") return "zh-CN";
  // Some systems report tags that `Intl` refuses, such as `en-US@posix`.
  return (hasPage ? navigator.languages : []).find((tag) => /^en-[A-Z]{2}$/.test(tag)) ?? "en-US";
}

/** Translates a text, and replaces each `{name}`. An ending such as `|folder` tells equal texts apart and is not shown. */
export function t(text: string, values: Values = {}): string {
  const translated = (current.value === "zh" ? chinese[text] : undefined) ?? text.replace(/\|[\w -]+$/, "");
  return translated.replace(/\{(\w+)\}/g, (whole, name: string) => String(values[name] ?? whole));
}

/** Translates a text with `{count}`. Chinese has one form, which is listed under `other`. */
export function plural(count: number, one: string, other: string, values: Values = {}): string {
  const isOne = new Intl.PluralRules(locale()).select(count) === "one";
  return t(isOne ? one : other, { count: count.toLocaleString(locale()), ...values });
}

/** Keeps the direction of foreign text from affecting the sentence around it. */
export function isolate(text: string): string {
  // The text's own controls could end the isolation early.
  return `\u2068${text.replace(/[\u202a-\u202e\u2066-\u2069]/g, "")}\u2069`;
}
