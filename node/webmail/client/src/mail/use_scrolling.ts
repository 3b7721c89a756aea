// Follows the scrolling of a list, and keeps its rows in place when others come or go above them.

import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useReducer, useRef } from "preact/hooks";
import type { MailList } from "./list";
import { type Rows, displacement } from "./results";
import { MAX_HEIGHT, offsetAfter, scrollTopAt } from "./scrolling";

/** Rows above and below the screen that are drawn. */
const SPARE_ROWS = 6;
/** Time without scrolling after which the scroll bar returns to its proportional position. */
const REST_MS = 250;

export interface Scrolling {
  /** The positions of the rows to draw. */
  indexes: number[];
  /** The number of rows that fit on the screen. */
  pageRows: number;
  height: number;
  topOf(index: number): number;
  onScroll: () => void;
  /** Scrolls as little as brings a row to the screen. */
  reveal(index: number): void;
}

export function useScrolling(element: RefObject<HTMLElement>, list: MailList, rows: Rows, rowHeight: number): Scrolling {
  const [, redraw] = useReducer<number, void>((count) => count + 1, 0);
  const state = useRef({ rows, rowHeight, scrollTop: 0, screen: innerHeight, isMoved: true, rest: 0 }).current;
  const heights = { full: rows.total * rowHeight, screen: state.screen };
  const pageRows = Math.ceil(state.screen / rowHeight);
  const moveTo = (offset: number) => {
    list.scrollOffset = Math.max(0, Math.min(offset, heights.full - heights.screen));
    state.scrollTop = scrollTopAt(list.scrollOffset, heights);
    state.isMoved = true;
  };
  if (state.rowHeight !== rowHeight) moveTo((list.scrollOffset * rowHeight) / state.rowHeight);
  state.rowHeight = rowHeight;
  const isAtTop = list.scrollOffset < 1;
  const moved = isAtTop || state.rows === rows ? 0 : displacement(state.rows, rows, Math.floor(list.scrollOffset / rowHeight), pageRows);
  const isPastEnd = !isAtTop && list.scrollOffset > heights.full - heights.screen + 1;
  if (moved !== 0 || state.isMoved || isPastEnd) moveTo(list.scrollOffset + moved * rowHeight);
  state.rows = rows;
  const first = Math.floor(list.scrollOffset / rowHeight);

  useLayoutEffect(() => {
    if (state.isMoved && element.current) element.current.scrollTop = state.scrollTop;
    state.isMoved = false;
    list.show(first, pageRows + 1);
  });
  useEffect(() => {
    const observer = new ResizeObserver(() => {
      state.screen = element.current?.clientHeight || state.screen;
      redraw();
    });
    if (element.current) observer.observe(element.current);
    return () => {
      observer.disconnect();
      clearTimeout(state.rest);
    };
  }, []);

  const start = Math.max(0, first - SPARE_ROWS);
  return {
    indexes: Array.from({ length: Math.max(0, Math.min(rows.total, first + pageRows + SPARE_ROWS) - start) }, (_, at) => start + at),
    pageRows,
    height: Math.min(heights.full, MAX_HEIGHT),
    topOf: (index) => index * rowHeight - Math.round(list.scrollOffset - state.scrollTop),
    onScroll: () => {
      const to = element.current?.scrollTop ?? 0;
      if (state.isMoved || to === state.scrollTop) return;
      const shift = list.scrollOffset - state.scrollTop;
      list.scrollOffset = Math.max(0, offsetAfter(list.scrollOffset, state.scrollTop, to, heights));
      state.scrollTop = to;
      if (Math.floor(list.scrollOffset / rowHeight) !== first || Math.abs(list.scrollOffset - to - shift) >= 1) redraw();
      clearTimeout(state.rest);
      if (Math.abs(scrollTopAt(list.scrollOffset, heights) - to) < rowHeight) return;
      state.rest = window.setTimeout(() => {
        state.isMoved = true;
        redraw();
      }, REST_MS);
    },
    reveal: (index) => {
      const top = index * rowHeight;
      const offset = Math.min(top, Math.max(list.scrollOffset, top + rowHeight - heights.screen));
      if (offset === list.scrollOffset) return;
      moveTo(offset);
      redraw();
    },
  };
}
