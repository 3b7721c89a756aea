// What the search field offers for the word that is being typed.

import { t } from "../core";

/** Maximum suggestions for a word. An empty field shows the same number of operators. */
const SHOWN = 9;

export interface Suggestion {
  term: string;
  meaning: string;
  /** The whole search with the term in place of the last word. */
  text: string;
}

function operators(): [term: string, meaning: string][] {
  return [
    ["from:", t("From a person")],
    ["to:", t("To a person")],
    ["subject:", t("Words in the subject")],
    ["has:attachment", t("Has an attachment")],
    ["is:unread", t("Unread")],
    ["in:", t("In a folder")],
    ["after:", t("On or after a day, such as 2025-03-31")],
    ["older_than:", t("Older than 3d, 2w, 6m or 1y")],
    ["larger:", t("Larger than 500K or 10M")],
    ["is:read", t("Read|state")],
    ["is:flagged", t("Flagged")],
    ["is:muted", t("Muted")],
    ["cc:", t("With a copy to a person")],
    ["body:", t("Words in the text")],
    ["before:", t("Before a day, such as 2025-03-31")],
    ["newer_than:", t("Newer than 3d, 2w, 6m or 1y")],
    ["smaller:", t("Smaller than 500K or 10M")],
  ];
}

/** Returns the operators, or after `in:` the folders, that complete the last word of a search. */
export function suggestionsFor(text: string, folders: () => string[]): Suggestion[] {
  const [, before = "", word = ""] = /^(.*?)([^\s(-][^\s(]*)?$/su.exec(text) ?? [];
  const isInQuotes = before.split('"').length % 2 === 0;
  if (isInQuotes || (word === "" && text.trim() !== "")) return [];
  const typed = word.toLowerCase().replace("：", ":");
  const ofFolder = (path: string): [string, string] => [/[\s()（）]/u.test(path) ? `in:"${path}"` : `in:${path}`, ""];
  const found = typed.startsWith("in:")
    ? folders().filter((path) => path.toLowerCase().includes(typed.slice(3).replace('"', ""))).map(ofFolder)
    : operators().filter(([term]) => term.startsWith(typed) && term !== typed);
  return found.slice(0, SHOWN).map(([term, meaning]) => ({ term, meaning, text: before + term + (term.endsWith(":") ? "" : " ") }));
}
