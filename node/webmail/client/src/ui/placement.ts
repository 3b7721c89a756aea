// Where a popover goes in the window.

interface Size {
  width: number;
  height: number;
}

type Box = Size & { x: number; y: number };

/** The distance from the window's edges and from the anchor, in pixels. */
const MARGIN = 8;
const GAP = 4;

/** Places a popover below its anchor, or else above it, or else beside it, and always inside the window. */
export function place(anchor: Box, size: Size, window: Size): { left: number; top: number } {
  const maxLeft = window.width - size.width - MARGIN;
  const maxTop = window.height - size.height - MARGIN;
  const inside = (left: number, top: number) => ({
    left: Math.max(MARGIN, Math.min(left, maxLeft)),
    top: Math.max(MARGIN, Math.min(top, maxTop)),
  });
  const right = anchor.x + anchor.width;
  const aligned = anchor.x <= maxLeft ? anchor.x : right - size.width;
  const below = anchor.y + anchor.height + GAP;
  const above = anchor.y - GAP - size.height;
  if (below <= maxTop) return inside(aligned, below);
  if (above >= MARGIN) return inside(aligned, above);
  return inside(right + GAP <= maxLeft ? right + GAP : anchor.x - GAP - size.width, anchor.y);
}
