// Finds the entry that has the focus, and gives it back to one. In the grid, the mark is inside the focused element.

/** Returns the key of the entry that has the focus. */
export function focusedKey(): string | undefined {
  const active = document.activeElement;
  const marked = active?.matches(".ec-event") ? active.querySelector("[data-entry]") : active;
  return marked?.getAttribute("data-entry") ?? undefined;
}

/** Focuses an entry whose element has been replaced, unless the focus has gone to something else. */
export function focusEntry(key: string): void {
  const marked = document.querySelector(`[data-entry="${CSS.escape(key)}"]`);
  if (document.activeElement?.matches("body, main")) marked?.closest<HTMLElement>(".ec-event, button")?.focus();
}
