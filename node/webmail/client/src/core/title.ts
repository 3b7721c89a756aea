// The part of the document's title that a view contributes.

import { computed, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";

const titles = signal<{ text: string }[]>([]);

/** The title that was set last. */
export const viewTitle = computed(() => titles.value.at(-1)?.text);

export function useTitle(text: string | undefined): void {
  useEffect(() => {
    if (!text) return;
    const title = { text };
    titles.value = [...titles.value, title];
    return () => (titles.value = titles.value.filter((other) => other !== title));
  }, [text]);
}
