// Languages of the console. The English text is the key under which each translation is looked up.

import { chinese } from './zh.js';

const TEXTS = { en: {}, zh: chinese };
const STORED = 'sterna-language';

function chosen() {
  const stored = localStorage.getItem(STORED);
  if (stored in TEXTS) return stored;
  return navigator.language.startsWith('zh') ? 'zh' : 'en';
}

let current = chosen();
document.documentElement.lang = current;

export function language() {
  return current;
}

/** Changes the language, and remembers it in this browser. */
export function setLanguage(name) {
  current = name;
  localStorage.setItem(STORED, name);
  document.documentElement.lang = name;
}

/** Returns the text in the chosen language, with `{name}` replaced by values. */
export function t(text, values = {}) {
  const translated = TEXTS[current][text] ?? text;
  return translated.replace(/\{(\w+)\}/g, (whole, name) => values[name] ?? whole);
}
