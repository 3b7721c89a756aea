// @ts-check
// Compares a catalogue with the texts of the sources.

/**
 * @typedef {string | Record<string, string>} Translation
 * @typedef {{tag: string, name: string, direction: string, translation: string, required?: string, plurals?: Record<string, string>,
 *   dates?: {day?: string, moment?: string, months?: string[], weekdays?: string[]}}} About
 * @typedef {{language: About} & Record<string, Record<string, Translation>>} Catalogue
 * @typedef {{section: string, text: string, isForUsers: boolean}} Missing
 */

const CATEGORIES = ['zero', 'one', 'two', 'few', 'many'];
const RELATION = String.raw`[nivwftce]( % \d+)? !?= \d+(\.\.\d+)?(,\d+(\.\.\d+)?)*`;
const RULE = new RegExp(`^${RELATION}( (and|or) ${RELATION})*( @.*)?$`);
const DATE_FIELDS = ['y', 'M', 'MM', 'MMMM', 'd', 'dd', 'EEEE', 'HH', 'mm'];

/** @param {string} text */
const placeholders = (text) => [...text.matchAll(/\{(\w+)\}/g)].map(([, name]) => name);
/** @param {Translation | undefined} translation */
const formsOf = (translation) => (typeof translation === 'object' ? Object.values(translation) : [translation ?? '']);

/**
 * Returns the text of the file: sorted, and without empty sections.
 * @param {Catalogue} catalogue
 */
export function serialized({ language, ...sections }) {
  const sorted = (/** @type {string} */ _, /** @type {unknown} */ value) =>
    (value && typeof value === 'object' && !Array.isArray(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value);
  const filled = Object.entries(sections).filter(([, texts]) => Object.keys(texts).length);
  return `${JSON.stringify({ language, ...Object.fromEntries(filled) }, sorted, 2)}\n`;
}

/**
 * Returns what is wrong with the section `language`.
 * @param {About} about
 * @param {string} tag the name of the file
 */
export function problemsOfLanguage(about, tag) {
  const { day = '', moment = '', months, weekdays } = about.dates ?? {};
  return [
    (about.tag !== tag || !/^[a-z]{2,3}(-[A-Za-z0-9]{2,8}){0,3}$/.test(tag)) && 'the file must be named after its tag, such as pt-BR.json',
    !about.name && 'the language has no name',
    !['ltr', 'rtl'].includes(about.direction) && 'direction must be ltr or rtl',
    !['original', 'maintainers', 'speaker', 'model'].includes(about.translation) && 'translation must be original, maintainers, speaker or model',
    ![undefined, 'users', 'all'].includes(about.required) && 'required must be users or all',
    ...Object.entries(about.plurals ?? {}).map(([name, rule]) => !(CATEGORIES.includes(name) && RULE.test(rule)) && `not a plural rule of CLDR: ${name}`),
    ...placeholders(day + moment).map((name) => !DATE_FIELDS.includes(name) && `a date has no {${name}}`),
    ((months && months.length !== 12) || (weekdays && weekdays.length !== 7)) && 'dates need 12 months and 7 weekdays',
  ].flatMap((problem) => problem || []);
}

/**
 * Returns whether each form of a translation has the placeholders of its text. An empty one has no fault.
 * @param {string} section
 * @param {string} text
 * @param {Translation} translation
 */
function hasRightPlaceholders(section, text, translation) {
  if (section === 'messages') {
    // A translation names a value as the format string does, or by its position.
    const names = [...text.matchAll(/\{(\w*)(?::[^}]*)?\}/g)].map(([, name]) => name);
    return typeof translation === 'string' && [...translation.matchAll(/\{\*?(\w*)\}/g)].every(([, name]) => name && (names.includes(name) || Number(name) < names.length));
  }
  const names = placeholders(text);
  // A plural form may spell its number out.
  const needed = names.filter((name) => name !== 'count' || typeof translation === 'string');
  return formsOf(translation).filter(Boolean).map(placeholders)
    .every((given) => given.every((name) => names.includes(name)) && needed.every((name) => given.includes(name)));
}

/**
 * Compares a catalogue with the sources. `fixed` lacks the unused texts, and has the translations of texts that have moved
 * from another section. It has an empty entry for each other missing text that `isWanted` selects.
 * @param {Catalogue} catalogue
 * @param {Record<string, import('./sources.mjs').Section>} sections
 * @param {(missing: Missing) => boolean} isWanted
 */
export function compare(catalogue, sections, isWanted) {
  const categories = [...Object.keys(catalogue.language.plurals ?? {}), 'other'];
  const wrong = Object.keys(catalogue).filter((name) => name !== 'language' && !sections[name]).map((name) => `no such section: ${name}`);
  /** @type {string[]} */
  const unused = [];
  /** @type {Missing[]} */
  const missing = [];
  const fixed = { ...catalogue };
  for (const [section, { texts, keyOf = String, mayBeUsed }] of Object.entries(sections)) {
    /** @type {Record<string, Translation>} */
    const kept = {};
    for (const [text, translation] of Object.entries(catalogue[section] ?? {})) {
      const place = `${section}: ${JSON.stringify(text)}`;
      if (!texts.has(text) && !mayBeUsed?.(text)) {
        unused.push(place);
        continue;
      }
      kept[text] = translation;
      if (typeof translation !== 'string' && (!texts.get(text)?.one || Object.keys(translation).sort().join() !== categories.toSorted().join())) {
        wrong.push(`wrong plural forms: ${place}`);
      } else if (!hasRightPlaceholders(section, text, translation)) wrong.push(`wrong placeholders: ${place}`);
    }
    const translated = new Set(Object.keys(kept).filter((text) => formsOf(kept[text]).every(Boolean)).map(keyOf));
    for (const [text, { isForUsers, one }] of texts) {
      const gap = { section, text, isForUsers };
      if (translated.has(keyOf(text)) || !isWanted(gap)) continue;
      missing.push(gap);
      const moved = ['webmail', 'login', 'account', 'console', 'server'].map((other) => catalogue[other]?.[text]).find((found) => typeof found === 'string' && found);
      const hasForms = one && categories.length > 1;
      kept[text] ||= hasForms ? Object.fromEntries(categories.map((name) => [name, ''])) : moved ?? '';
    }
    fixed[section] = kept;
  }
  return { wrong, unused, missing, fixed };
}
