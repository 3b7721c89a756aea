// The language and the colour scheme that this browser has chosen. The boot script uses this too, so it has no signals.

export type Language = "en" | "zh";
export type Scheme = "light" | "dark" | "system";

/** The console uses the same keys. */
export const LANGUAGE_KEY = "sterna-language";
export const SCHEME_KEY = "sterna-scheme";

export const CHINESE_PATH = "/mail/zh.json";
export const DARK_QUERY = "(prefers-color-scheme: dark)";

export function languageOf(stored: string | null): Language {
  if (stored === "en" || stored === "zh") return stored;
  return navigator.language.startsWith("zh") ? "zh" : "en";
}

export function schemeOf(stored: string | null): Scheme {
  return stored === "light" || stored === "dark" ? stored : "system";
}
