// Reports what a paste, a quote or a reopened draft could not keep.

import { plural, t } from "../core";
import type { Losses } from "../safe";
import { toast } from "../ui";

/** The writer is typing, and may look up late. */
const NOTICE_MS = 20_000;

export function reportLosses({ images = 0, links = 0, objects = 0, formatting = false, end = false }: Partial<Losses> & { end?: boolean }): void {
  const sentences = [
    images > 0 && plural(images, "{count} image could not be included.", "{count} images could not be included."),
    links > 0 && plural(links, "{count} link was pasted without its address.", "{count} links were pasted without their addresses."),
    objects > 0 && plural(objects, "{count} video, formula or form field was left out.", "{count} videos, formulas or form fields were left out."),
    formatting && t("The text is too complex, so its formatting is not kept."),
    end && t("The message is very long, so only its beginning is quoted."),
  ].filter(Boolean);
  if (sentences.length > 0) toast(sentences.join(" "), { tone: "bad", durationMs: NOTICE_MS });
}
