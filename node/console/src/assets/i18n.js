// Languages of the console. The English text is the key under which each translation is looked up.

const TEXTS = { en: {}, zh: {} };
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

/** What translates the server's messages into Chinese. It is empty until `loadLanguage` has needed it. */
export const serverChinese = { fields: new Map(), templates: {} };

/** Loads the texts of the chosen language. Until then, and if that fails, they are in English. */
export async function loadLanguage() {
  if (current !== 'zh') return;
  const [own, server] = await Promise.all([import('./zh.js'), import('./zh_server.js')]).catch(() => []);
  if (!own) return;
  TEXTS.zh = own.chinese;
  Object.assign(serverChinese, { fields: own.chineseFields, templates: server.chineseTemplates });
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
