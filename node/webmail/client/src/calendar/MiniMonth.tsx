// The small month in the sidebar.

import { ChevronLeft, ChevronRight } from "lucide";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { t } from "../core";
import { IconButton } from "../ui";
import { dayText, firstWeekday, weekdayText, weekdays } from "./format";
import { type View, placeHref } from "./place";
import { dayOfMonth } from "./repeat";
import { addDays, startOfMonth, startOfWeek, today } from "./time";

const ARROW_DAYS: Record<string, number> = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -7, ArrowDown: 7 };

/** Each day leads to `view`. The arrow keys move between the days, of which one is a tab stop. */
export function MiniMonth({ view, day }: { view: View; day: string }) {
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
  const name = dayText(month, { year: "numeric", month: "long" });
  const now = today();
  const cell = (one: string) => (
    <td key={one}>
      <a
        href={placeHref(view, one)}
        class={[startOfMonth(one) !== month && "is-other", one === day && "is-chosen"].filter(Boolean).join(" ")}
        tabIndex={one === cursor ? 0 : -1}
        aria-label={dayText(one, { dateStyle: "full" })}
        aria-current={one === now ? "date" : undefined}
      >
        {dayOfMonth(one)}
      </a>
    </td>
  );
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
          <tr>{weekdays().map((one) => <th key={one} scope="col" abbr={weekdayText(one, "long")}>{weekdayText(one, "narrow")}</th>)}</tr>
        </thead>
        <tbody>
          {[0, 7, 14, 21, 28, 35].map((week) => <tr key={week}>{weekdays().map((_, place) => cell(addDays(first, week + place)))}</tr>)}
        </tbody>
      </table>
    </div>
  );
}
