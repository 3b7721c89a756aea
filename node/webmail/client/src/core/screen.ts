// The width of the window and the colour scheme, as signals.

import { computed, type ReadonlySignal, signal } from "@preact/signals";
import { DARK_QUERY, type Scheme, SCHEME_KEY, schemeOf } from "./appearance";
import { readLocal, writeLocal } from "./storage";

function mediaSignal(query: string): ReadonlySignal<boolean> {
  if (typeof matchMedia === "undefined") return signal(false);
  const media = matchMedia(query);
  const matches = signal(media.matches);
  media.addEventListener("change", () => (matches.value = media.matches));
  return matches;
}

export const isPhone = mediaSignal("(max-width: 760px)");
/** Whether a list and a reading pane do not fit side by side. */
export const isNarrow = mediaSignal("(max-width: 1100px)");

const prefersDark = mediaSignal(DARK_QUERY);
const chosen = signal(schemeOf(readLocal(SCHEME_KEY)));

export const scheme: ReadonlySignal<Scheme> = chosen;
export const isDark = computed(() => (chosen.value === "system" ? prefersDark.value : chosen.value === "dark"));

export function setScheme(next: Scheme): void {
  writeLocal(SCHEME_KEY, next === "system" ? null : next);
  chosen.value = next;
}
