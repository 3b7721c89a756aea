// Removes what the editor would not show, so that no recipient gets text that the writer has not seen.

const ZERO = /^0[a-z%]*$/;

function isInvisible(element: HTMLElement): boolean {
  const { visibility, opacity, overflow, height, maxHeight, width, maxWidth, fontSize, color, backgroundImage } = element.style;
  if (opacity === "0") return true;
  if (/hidden|collapse/.test(visibility)) return !element.querySelector('[style*="visibility: visible"]');
  // A cell grows with its content, and padding in percent makes the room for a picture.
  const hasRoom = /[1-9].*%/.test(element.style.paddingTop + element.style.paddingBottom) && element.querySelector("img");
  const isClipped = /hidden|clip/.test(overflow) && element.matches("div, p") && !hasRoom;
  if (isClipped && [height, maxHeight, width, maxWidth].some((length) => ZERO.test(length))) return true;
  // Layouts set these around children that set their own, and on spacers.
  const isText = element.childElementCount === 0 && element.textContent.trim() !== "";
  return isText && (ZERO.test(fontSize) || (/^transparent$|^rgba\(.*, 0\)$/.test(color) && !backgroundImage));
}

/** Changes sanitized nodes. */
export function dropHidden(parent: ParentNode): void {
  for (const child of Array.from(parent.children)) {
    if (!(child instanceof HTMLElement)) continue;
    const { display } = child.style;
    if (display === "none" || (child.hidden && !display)) child.remove();
    else if (!isInvisible(child)) dropHidden(child);
    // The other cells of the row keep their columns.
    else if (child.matches("td, th")) child.replaceChildren();
    else child.remove();
    if (child instanceof HTMLDetailsElement) child.open = true;
  }
}
