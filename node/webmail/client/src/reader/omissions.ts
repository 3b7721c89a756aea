// Says what the sanitizer has removed from a message.

import { t } from "../core";
import type { Omission } from "../safe";
import type { Section } from "./parts";

/** Returns a sentence that names the removed kinds of content, if there are any. */
export function omissionNote(sections: Section[]): string | undefined {
  const names: Record<Omission, string> = {
    form: t("form fields"),
    media: t("video or sound"),
    drawing: t("drawings (SVG)"),
    formula: t("formulas"),
    page: t("embedded pages"),
    image: t("images of another kind or place"),
    text: t("text that its formatting adds"),
    style: t("a part of its formatting"),
  };
  const kinds = new Set(sections.flatMap((section) => (section.kind === "html" ? section.mail.omissions : [])));
  return kinds.size === 0 ? undefined : t("Not shown in this message: {kinds}.", { kinds: [...kinds].map((kind) => names[kind]).join(", ") });
}
