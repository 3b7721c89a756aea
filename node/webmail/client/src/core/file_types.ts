// Media types of files, and the name of a file that has none.

import { t } from "./i18n";

export const TEXT_TYPE = /^(text\/(plain|csv|markdown|x-[\w-]+|calendar|rfc822-headers)|application\/json|message\/.*(status|notification|headers))$/;
export const CARD_TYPE = /^text\/((x-)?vcard|directory)$/;

const EXTENSIONS: [RegExp, string][] = [
  [/\/(x-)?pdf$/, "pdf"],
  [/\/zip$/, "zip"],
  [/\/msword$/, "doc"],
  [/\.ms-excel$/, "xls"],
  [/wordprocessingml\.document$/, "docx"],
  [/spreadsheetml\.sheet$/, "xlsx"],
  [/presentationml\.presentation$/, "pptx"],
  [/^text\/calendar$/, "ics"],
  [CARD_TYPE, "vcf"],
  [TEXT_TYPE, "txt"],
];

export function defaultFileName(type: string): string {
  if (type === "message/rfc822") return `${t("Attached message")}.eml`;
  const extension = /^(?:image\/|text\/(?=html|csv))(\w+)/.exec(type)?.[1] ?? EXTENSIONS.find(([pattern]) => pattern.test(type))?.[1];
  return `${t("Attachment")}.${extension ?? "bin"}`;
}
