// Chooses the language. The Chinese texts are a file of their own, which only their readers load.

import { CHINESE_PATH, type Language, LANGUAGE_KEY, languageOf } from "./appearance";
import { http } from "./http";
import { showLanguage } from "./i18n";
import { takeEarly } from "./jmap/early";
import { readLocal, writeLocal } from "./storage";

let wanted: Language = "en";
let chinese: Record<string, string> | undefined;

async function loadChinese(): Promise<Record<string, string>> {
  const loaded: unknown = (await takeEarly("chinese")) ?? (await (await http(CHINESE_PATH)).json());
  return Object.fromEntries(Object.entries(loaded ?? {}).map(([english, text]) => [english, String(text)]));
}

/** Shows a language once its texts have arrived; by default the one that this browser has chosen. */
export async function loadLanguage(chosen = languageOf(readLocal(LANGUAGE_KEY))): Promise<void> {
  wanted = chosen;
  // English texts are better than none.
  if (chosen === "zh") chinese ??= await loadChinese().catch(() => undefined);
  if (wanted === chosen) showLanguage(chosen, chinese);
}

/** Changes the language, and remembers it in this browser. */
export function setLanguage(chosen: Language): void {
  writeLocal(LANGUAGE_KEY, chosen);
  void loadLanguage(chosen);
}
