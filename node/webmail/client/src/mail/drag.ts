// What the user drags to a folder. It stays in the page: other windows see only that something is dragged.

import { signal } from "@preact/signals";
import type { Mailbox } from "../core";
import type { Target } from "./targets";

export type Dragged = { target: Target } | { accountId: string; folder: Mailbox };

const TYPE = "application/x-sterna-mail";

export const dragged = signal<Dragged | undefined>(undefined);

/** Returns what a drag carries. `dragged` alone can be stale, because a row that vanishes gets no `dragend`. */
export function carried(event: DragEvent): Dragged | undefined {
  return event.dataTransfer?.types.includes(TYPE) ? dragged.peek() : undefined;
}

/** Begins a drag, and shows `label` beside the pointer. */
export function beginDrag(event: DragEvent, what: Dragged, label: string): void {
  if (event.dataTransfer === null) return;
  const image = document.createElement("div");
  image.className = "mail-drag-label";
  image.textContent = label;
  document.body.append(image);
  event.dataTransfer.clearData();
  event.dataTransfer.setData(TYPE, "1");
  event.dataTransfer.effectAllowed = "move";
  event.dataTransfer.setDragImage(image, 0, 0);
  requestAnimationFrame(() => image.remove());
  dragged.value = what;
  event.currentTarget?.addEventListener("dragend", () => (dragged.value = undefined), { once: true });
}
