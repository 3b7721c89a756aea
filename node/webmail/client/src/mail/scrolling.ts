// Maps between a list's full height and the height of its element, which browsers limit.

/** Maximum height of the element in pixels. Firefox allows 17 million, and Chromium 33 million of the device's own. */
export const MAX_HEIGHT = 4_000_000;
/** Pixels at either end in which the element and the list agree, so that scrolling reaches the end without a jump. */
const EDGE = 100_000;

export interface Heights {
  /** Of all rows together. */
  full: number;
  screen: number;
}

function measures({ full, screen }: Heights) {
  return { surplus: Math.max(0, full - MAX_HEIGHT), middle: MAX_HEIGHT - screen - 2 * EDGE };
}

const share = (part: number, whole: number): number => Math.min(1, Math.max(0, part / whole));

/** Returns the offset in the list that a position of the scroll bar stands for. */
export function offsetAt(scrollTop: number, heights: Heights): number {
  const { surplus, middle } = measures(heights);
  return scrollTop + Math.round(surplus * share(scrollTop - EDGE, middle));
}

/** Returns the position of the scroll bar for an offset in the list. */
export function scrollTopAt(offset: number, heights: Heights): number {
  const { surplus, middle } = measures(heights);
  return offset - Math.round(surplus * share(offset - EDGE, middle + surplus));
}

/** Returns the offset after scrolling. A wheel or a finger moves the rows by its own distance, and the bar in proportion. */
export function offsetAfter(offset: number, from: number, to: number, heights: Heights): number {
  const isAtEnd = to < 1 || to > Math.min(heights.full, MAX_HEIGHT) - heights.screen - 1;
  return isAtEnd || Math.abs(to - from) > 3 * heights.screen ? offsetAt(to, heights) : offset + to - from;
}
