// A small month, from which a day is chosen.

import { ChevronLeft, ChevronRight } from "lucide";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { addDays, firstWeekday, formatDate, startOfMonth, startOfWeek, t, today, wall } from "../core";
import { IconButton } from "./button";
import { classes } from "./icon";

const ARROW_DAYS: Record<string, number> = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -7, ArrowDown: 7 };

const text = (day: string, options: Intl.DateTimeFormatOptions) => formatDate(wall(day), { ...options, timeZone: "UTC" });

/** Each day is a link to `hrefOf`, or a button that calls `onDay`. The arrow keys move between the days, of which one is a tab stop. */
export function MiniMonth({ day, hrefOf, onDay }: { day: string; hrefOf?: (day: string) => string; onDay?: (day: string) => void }) {
  const [cursor, setCursor] = useState(day);
  const table = useRef<HTMLTableElement>(null);
  const follows = useRef(false);
  useLayoutEffect(() => setCursor(day), [day]);
  useLayoutEffect(() => {
    if (follows.current) table.current?.querySelector<HTMLElement>("[tabindex='0']")?.focus();
    follows.current = false;
  }, [cursor]);
  const onKeyDown = (event: KeyboardEvent) => {
    const days = ARROW_DAYS[event.key];
    if (!days || event.altKey) return;
    event.preventDefault();
    follows.current = true;
    setCursor(addDays(cursor, days));
  };
  const month = startOfMonth(cursor);
  const first = startOfWeek(month, firstWeekday());
  const week = (n: number) => Array.from({ length: 7 }, (_, place) => addDays(first, 7 * n + place));
  const name = text(month, { year: "numeric", month: "long" });
  const now = today();
  const cell = (one: string) => {
    const shared = {
      class: classes(startOfMonth(one) !== month && "is-other", one === day && "is-chosen"),
      tabIndex: one === cursor ? 0 : -1,
      "aria-label": text(one, { dateStyle: "full" }),
      "aria-current": one === now ? ("date" as const) : undefined,
      children: Number(one.slice(8)),
    };
    return <td key={one}>{hrefOf ? <a href={hrefOf(one)} {...shared} /> : <button type="button" autofocus={one === day} onClick={() => onDay?.(one)} {...shared} />}</td>;
  };
  return (
    <div class="mini-month">
      <div class="row">
        <strong>{name}</strong>
        <span class="push" />
        <IconButton small icon={ChevronLeft} label={t("Previous month")} onClick={() => setCursor(startOfMonth(cursor, -1))} />
        <IconButton small icon={ChevronRight} label={t("Next month")} onClick={() => setCursor(startOfMonth(cursor, 1))} />
      </div>
      <table ref={table} aria-label={name} onKeyDown={onKeyDown}>
        <thead>
          <tr>{week(0).map((one) => <th key={one} scope="col" abbr={text(one, { weekday: "long" })}>{text(one, { weekday: "narrow" })}</th>)}</tr>
        </thead>
        <tbody>{[0, 1, 2, 3, 4, 5].map((n) => <tr key={n}>{week(n).map(cell)}</tr>)}</tbody>
      </table>
    </div>
  );
}
