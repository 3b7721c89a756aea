// The browser's region, which decides how numbers and dates are written, whatever the language of the texts.

const FALLBACK = new Intl.Locale("en-US");

function parsed(tag: string): Intl.Locale[] {
  try {
    // Some systems report tags that `Intl` refuses, such as `en-US@posix`.
    return [new Intl.Locale(tag.replace(/[@.].*/, "").replaceAll("_", "-"))];
  } catch {
    return [];
  }
}

/** Returns a locale that `Intl` has data for, in the region of the first of a browser's languages. */
export function regionOf(tags: readonly string[]): Intl.Locale {
  const all = tags.flatMap(parsed);
  const first = all[0] ?? FALLBACK;
  const { language, region = "US" } = (all.find((each) => each.language === first.language && each.region) ?? first).maximize();
  const known = new Intl.Locale(new Intl.DateTimeFormat(`${language}-${region}`).resolvedOptions().locale).maximize();
  // For a pair without data, such as English in Poland, the region's own language has the formats.
  const spoken = known.language === language && known.region === region ? language : new Intl.Locale(`und-${region}`).maximize().language;
  return new Intl.Locale(spoken, { region, calendar: "gregory", numberingSystem: "latn" });
}

let current = regionOf(typeof document === "undefined" ? [] : navigator.languages);

export const region = (): Intl.Locale => current;

/** Lets a unit test stand in for a browser. */
export function setBrowserLanguages(tags: readonly string[]): void {
  current = regionOf(tags);
}

const variants = new Map<string, string>();

/** Returns the variant of a language for the browser's region, unless that has another script. */
export function regionalVariant(language: string): string {
  const key = `${language} ${current.baseName}`;
  if (!variants.has(key)) {
    const own = new Intl.Locale(language);
    const variant = new Intl.Locale(language, { region: own.region ?? current.region });
    variants.set(key, variant.maximize().script === own.maximize().script ? variant.baseName : language);
  }
  return variants.get(key) ?? language;
}

export function formatNumber(number: number, options?: Intl.NumberFormatOptions): string {
  return number.toLocaleString(current, options);
}
