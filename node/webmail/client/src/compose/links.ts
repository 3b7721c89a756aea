// Asks for the target of a link in the editor.

import { t } from "../core";
import { linkTarget, targetOfLink } from "../safe";
import { prompt } from "../ui";
import type { RichText } from "./squire";

/** Completes what the user has typed to a URL. Returns null if a message cannot link to it. */
function target(typed: string): string | null {
  const text = typed.trim();
  if (/^[a-z][a-z0-9+-]*:(?!\d+(\/|$))|^tel:/i.test(text)) return linkTarget(text);
  return linkTarget(/^[^/\s]+@[^/\s]+$/.test(text) ? `mailto:${text}` : `https://${text}`);
}

export async function editLink(editor: RichText): Promise<void> {
  const range = editor.getSelection();
  const { startContainer } = range;
  const link = (startContainer instanceof Element ? startContainer : startContainer.parentElement)?.closest("a");
  const present = (link && targetOfLink(link)) ?? "";
  const typed = await prompt({
    title: t("Link"),
    label: t("Web or mail address"),
    value: present,
    action: t("Apply"),
    validate: (text) => ((link && ["", present].includes(text.trim())) || target(text) ? undefined : t("This is not a web or mail address.")),
  });
  if (typed !== undefined && link) range.selectNodeContents(link);
  editor.focus().setSelection(range);
  if (typed === undefined || typed.trim() === present) return;
  const url = target(typed);
  if (url) editor.makeLink(url);
  else editor.removeLink();
}
