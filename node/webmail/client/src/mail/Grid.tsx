// The rows of a list. Only those near the screen exist, so the grid itself keeps the focus and names the cursor's row.

import { useEffect, useRef } from "preact/hooks";
import { isPhone, t, useShortcuts } from "../core";
import { toastError } from "../ui";
import type { Rows } from "./results";
import { Row, rowId } from "./Row";
import { useScrolling } from "./use_scrolling";
import { type View, isCompact, open, openKey } from "./views";

/** Heights in pixels. All rows have the same, so that a position needs no measuring. */
const ROW_HEIGHTS = { usual: 72, compact: 42 };
const PHONE_ROW_HEIGHTS = { usual: 82, compact: 56 };

export function Grid({ view, rows, label }: { view: View; rows: Rows; label: string }) {
  const { list, selection } = view;
  const element = useRef<HTMLDivElement>(null);
  const rowHeight = (isPhone.value ? PHONE_ROW_HEIGHTS : ROW_HEIGHTS)[isCompact.value ? "compact" : "usual"];
  const scrolling = useScrolling(element, list, rows, rowHeight);
  const cursor = list.find(selection.cursor.value);
  /** The position to which the cursor moves once that row is loaded. */
  const awaited = useRef<number>();

  const goTo = (wanted: number, how: "move" | "open" | "select" = "move") => {
    const index = Math.max(0, Math.min(wanted, rows.total - 1));
    const message = list.at(index);
    scrolling.reveal(index);
    awaited.current = message ? undefined : index;
    if (message && how === "open") open(view, message);
    else if (message && how === "select") selection.extendTo(message).catch(toastError);
    else if (message) selection.moveTo(list.keyOf(message));
  };
  // Keys can come faster than the page is drawn, so this does not use `cursor`.
  const step = (by: number, how?: "open" | "select") => {
    const from = awaited.current ?? list.find(selection.cursor.peek())?.index;
    goTo(from === undefined ? Math.ceil(list.scrollOffset / rowHeight) : from + by, how);
  };
  const next = (by: number) => () => {
    step(by, openKey(view) === undefined ? undefined : "open");
    element.current?.focus({ preventScroll: true });
  };
  useEffect(() => {
    const message = list.at(Math.min(awaited.current ?? NaN, rows.total - 1));
    if (message === undefined) return;
    awaited.current = undefined;
    selection.moveTo(list.keyOf(message));
  });
  const opened = openKey(view);
  useEffect(() => {
    const index = list.find(opened)?.index;
    if (index === undefined) return;
    selection.moveTo(opened);
    scrolling.reveal(index);
  }, [opened]);

  useShortcuts(t("Mail"), [
    { keys: "j", label: list.query.order ? t("Next conversation") : t("Older conversation"), run: next(1) },
    { keys: "k", label: list.query.order ? t("Previous conversation") : t("Newer conversation"), run: next(-1) },
  ]);
  useShortcuts(
    t("Mail"),
    [
      { keys: "ArrowDown", run: () => step(1) },
      { keys: "ArrowUp", run: () => step(-1) },
      { keys: "Shift+ArrowDown", run: () => step(1, "select") },
      { keys: "Shift+ArrowUp", run: () => step(-1, "select") },
      { keys: "PageDown", run: () => step(scrolling.pageRows - 1) },
      { keys: "PageUp", run: () => step(1 - scrolling.pageRows) },
      { keys: "Home", run: () => goTo(0) },
      { keys: "End", run: () => goTo(Infinity) },
      { keys: "Space", run: () => cursor && selection.toggle(cursor.message) },
      { keys: "Mod+a", run: () => selection.selectAll().catch(toastError) },
    ],
    { within: element },
  );

  const messages = scrolling.indexes.map((index) => ({ index, message: list.at(index) }));
  return (
    <div
      ref={element}
      class="mail-grid"
      style={{ "--row": `${rowHeight}px` }}
      data-compact={isCompact.value || undefined}
      role="grid"
      tabIndex={0}
      aria-label={label}
      aria-multiselectable
      aria-rowcount={list.results.value?.isTotalKnown ? rows.total : -1}
      aria-busy={messages.some(({ message }) => message === undefined)}
      aria-activedescendant={messages.some(({ index, message }) => message && index === cursor?.index) ? rowId(cursor?.index ?? 0) : undefined}
      onScroll={scrolling.onScroll}
      onFocus={(event) => !list.find(selection.cursor.peek()) && event.currentTarget.matches(":focus-visible") && step(0)}
    >
      <div class="mail-rows" role="rowgroup" style={{ height: scrolling.height }}>
        {messages.map(({ index, message }) =>
          message ? (
            <Row key={list.keyOf(message)} view={view} message={message} index={index} top={scrolling.topOf(index)} />
          ) : (
            <div key={index} class="mail-placeholder" style={{ top: scrolling.topOf(index) }} aria-hidden="true" />
          ),
        )}
      </div>
    </div>
  );
}
