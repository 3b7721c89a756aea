// The description of an event as text. Programs write it as plain text, as HTML, or as both.

import { htmlToText } from "../safe";
import type { EventData } from "./types";

/** Google Calendar puts HTML where plain text belongs. */
const MARKUP = /<\/(?:a|b|i|u|p|li|div|span)>|<br ?\/?>/i;

/** Outlook's plain text has the targets of links and the names of images in brackets. */
const wordsOf = (text: string) => text.replace(/<[^<>]*>|\[[^[\]]*\]/g, " ").match(/[\p{L}\p{N}]+/gu) ?? [];

export const isFormatted = ({ description, descriptionContentType, htmlDescription }: EventData): boolean =>
  Boolean(htmlDescription) || Boolean(descriptionContentType?.startsWith("text/html")) || MARKUP.test(description ?? "");

/** Returns the description with its lists, table rows and the targets of its links. */
export function descriptionOf({ description, descriptionContentType, htmlDescription }: EventData): string {
  const given = description ?? "";
  if (descriptionContentType?.startsWith("text/html")) return htmlToText(given);
  const plain = MARKUP.test(given) ? htmlToText(given.replace(/\r?\n/g, "<br>")) : given;
  const formatted = htmlDescription ? htmlToText(htmlDescription) : "";
  // A program that knows only the plain text leaves the HTML outdated.
  const known = new Set(formatted.match(/[\p{L}\p{N}]+/gu));
  return known.size > 0 && wordsOf(plain).every((word) => known.has(word)) ? formatted : plain;
}
