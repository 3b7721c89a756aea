// The views of a day, a week and a month, which EventCalendar draws. It is given local times without a zone.

import type { Calendar } from "@event-calendar/core";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { browserZone, firstWeekday, formatTime, isClock12, isPhone, locale, navigate, offsetAt, t } from "../core";
import { NotLoaded, useOnDemand } from "../ui";
import { moveEntry } from "./actions";
import { type OnOpen, classOf, labelOf } from "./Agenda";
import { type DraftTimes, spanOfDraft, timesOf, withStart } from "./draft";
import { editNew, usualTimes } from "./Editor";
import { type Entry, mayEdit } from "./entries";
import { focusEntry, focusedKey } from "./focus";
import { dayText, placeText, titleOf } from "./format";
import { type GridLibrary, gridLibrary } from "./grid_loader";
import { type View, placeHref } from "./place";
import { DAY, MINUTE, addDays, at, dayOf, daysBetween, fromWall, startOfWeek, toInstant, toLocal, userZone, wall } from "./time";

interface Props {
  view: Exclude<View, "agenda">;
  day: string;
  entries: readonly Entry[];
  onOpen: OnOpen;
}

const VIEW_NAMES = { day: "timeGridDay", week: "timeGridWeek", month: "dayGridMonth" };

/** Returns the times with the start and the end moved on the user's clock, by milliseconds. */
export function shifted(times: DraftTimes, start: number, end: number): DraftTimes {
  const span = spanOfDraft(times);
  const move = (instant: number, ms: number) => toLocal(toInstant(fromWall(wall(toLocal(instant)) + ms)), times.zone);
  if (times.isAllDay && (start % DAY !== 0 || end % DAY !== 0)) return times;
  if (start !== 0) return withStart(times, times.isAllDay ? at(addDays(times.start, start / DAY)) : move(span.start, start));
  const resized = times.isAllDay ? at(addDays(times.end, end / DAY)) : move(span.end, end);
  return resized > times.start ? { ...times, end: resized } : times;
}

function element(tag: string, className: string, ...children: (Node | string)[]): HTMLElement {
  const node = Object.assign(document.createElement(tag), { className });
  node.append(...children);
  return node;
}

function contentOf(entry: Entry, view: View): HTMLElement[] {
  const place = placeText(entry.event);
  const isBar = view === "month" || isInDayRow(entry);
  const time = entry.event.showWithoutTime ? [] : [element("span", "grid-time", formatTime(entry.start))];
  const title = element("bdi", "grid-title", titleOf(entry));
  const parts = isBar ? [...time, title] : [title, ...time, ...(place ? [element("bdi", "grid-place", place)] : [])];
  const shown = element("span", !isBar && entry.end - entry.start <= 40 * MINUTE ? "grid-entry is-short" : "grid-entry", ...parts);
  shown.ariaHidden = "true";
  shown.dataset.entry = entry.key;
  return [element("span", "visually-hidden", labelOf(entry)), shown];
}

/** An event of a day or more would fill the columns. */
const isInDayRow = (entry: Entry): boolean => entry.event.showWithoutTime === true || entry.end - entry.start >= DAY;

function inputOf(entry: Entry, view: View): Calendar.EventInput {
  const allDay = isInDayRow(entry);
  // A shorter event has no room for its title.
  const end = view === "month" || allDay ? entry.end : Math.max(entry.end, entry.start + 25 * MINUTE);
  return {
    id: entry.key,
    allDay,
    start: toLocal(entry.start),
    end: toLocal(end),
    startEditable: mayEdit(entry),
    durationEditable: mayEdit(entry) && allDay === (entry.event.showWithoutTime === true),
    classNames: [classOf(entry), allDay ? "is-long" : "is-timed"],
    styles: [`--color: ${entry.calendar.color}`],
  };
}

/** Whether the last press has closed an event's details. It then creates no event. */
let isDismissing = false;

function notePress(): void {
  isDismissing = document.querySelector(".event-details") !== null;
}

/** Returns the options that create events by a click or a drag. */
function creating(view: View, unselect: () => void): Calendar.Options {
  const create = (times: DraftTimes) => void editNew(times).finally(unselect);
  const onDays = (start: string, end: string) => ({ isAllDay: true, zone: null, start: at(start), end: at(end) });
  return {
    selectable: true,
    unselectAuto: false,
    select: ({ startStr, endStr, allDay }) =>
      create(allDay ? onDays(startStr, endStr) : { isAllDay: false, zone: userZone(), start: startStr, end: endStr }),
    dateClick: ({ dateStr, allDay }) => {
      if (isDismissing) return;
      const day = dayOf(dateStr);
      if (view === "month" && isPhone.value) navigate(placeHref("day", day));
      else if (view === "month") create(usualTimes(day));
      else create(allDay ? onDays(day, addDays(day, 1)) : timesOf({ start: dateStr, duration: "PT1H", timeZone: userZone() }));
    },
  };
}

/** The library's dates have the grid's time in the fields of the browser's zone. */
const localOf = (date: Date): string => toLocal(date.getTime(), browserZone());

/** Returns the zone from which the library takes today and the present time. It mistakes an offset of zero for the browser's. */
function gridZone(): string {
  const now = Date.now();
  const own = offsetAt(now, browserZone());
  // It subtracts the offset that the browser has some hours earlier or later, which differs around a clock change.
  const offset = offsetAt(now) + offsetAt(now + own, browserZone()) - own;
  if (offset === own) return "local";
  return (offset < 0 ? "-" : "+") + fromWall(Math.abs(offset) || MINUTE).slice(11, 16);
}

/** On a phone, seven columns have no room for a word, so a week scrolls sideways. */
const isScrolled = (view: View): boolean => view === "week" && isPhone.value;

function dayHeader(date: Date): Calendar.Content {
  const day = dayOf(localOf(date));
  const parts = [element("span", "", dayText(day, { weekday: "short" })), " ", element("b", "", String(date.getDate()))];
  return { domNodes: [Object.assign(element("a", "grid-day", ...parts), { href: placeHref("day", day) })] };
}

function optionsOf(latest: { current: Props }, unselect: () => void): Calendar.Options {
  const { view, day } = latest.current;
  const entryOf = ({ id }: Calendar.Event) => latest.current.entries.find(({ key }) => key === id);
  // The library's dates cannot express a time that the browser's clock skips, so only its distances count.
  const onChange = ({ oldEvent, revert }: Calendar.EventDropInfo | Calendar.EventResizeInfo, delta: Calendar.Duration | undefined, movesStart: boolean) => {
    const entry = entryOf(oldEvent);
    const ms = delta ? delta.days * DAY + delta.seconds * 1000 : 0;
    if (entry && ms) void moveEntry(entry, (times) => shifted(times, movesStart ? ms : 0, ms)).then((isMoved) => isMoved || revert());
  };
  return {
    ...creating(view, unselect),
    view: VIEW_NAMES[view],
    date: day,
    locale: locale(),
    firstDay: ([0, 1, 2, 3, 4, 5, 6] as const)[firstWeekday()],
    height: "100%",
    headerToolbar: { start: "", center: "", end: "" },
    nowIndicator: true,
    scrollTime: "07:30:00",
    snapDuration: "00:15:00",
    slotEventOverlap: false,
    timeZone: gridZone(),
    columnWidth: isScrolled(view) ? "7.8rem" : undefined,
    slotLabelFormat: isClock12() ? { hour: "numeric", hourCycle: "h12" } : { hour: "2-digit", minute: "2-digit", hourCycle: "h23" },
    eventTimeFormat: { hour: "numeric", minute: "2-digit", hourCycle: isClock12() ? "h12" : "h23" },
    longPressDelay: 400,
    dayMaxEvents: true,
    dayHeaderFormat: view === "month" ? { weekday: "short" } : dayHeader,
    dayCellFormat: (date) => String(date.getDate()),
    // A string would be taken as markup.
    allDayContent: () => ({ domNodes: [element("span", "", t("All day"))] }),
    buttonText: (texts) => ({ ...texts, close: t("Close") }),
    moreLinkContent: ({ num }) => t("{count} more", { count: num }),
    editable: true,
    eventContent: ({ event, timeText }) => {
      const entry = event.display === "preview" ? undefined : entryOf(event);
      return { domNodes: entry ? contentOf(entry, view) : [element("span", "grid-time", event.allDay ? "" : timeText)] };
    },
    eventClick: ({ event, el, jsEvent }) => {
      const entry = entryOf(event);
      // The key would also press the button that takes the focus.
      jsEvent.preventDefault();
      if (entry) latest.current.onOpen(entry, el);
    },
    eventDrop: (info) => onChange(info, info.delta, true),
    eventResize: (info) => onChange(info, info.endDelta, false),
  };
}

function LoadedGrid({ library, ...props }: Props & { library: GridLibrary }) {
  const { DayGrid, Interaction, TimeGrid, createCalendar, destroyCalendar } = library;
  const { view, day, entries } = props;
  const box = useRef<HTMLDivElement>(null);
  const grid = useRef<Calendar>();
  const latest = useRef(props);
  latest.current = props;
  const settings = [locale(), userZone(), gridZone(), isClock12(), firstWeekday(), isScrolled(view)].join();
  useLayoutEffect(() => {
    if (!box.current) return undefined;
    const options = optionsOf(latest, () => grid.current?.unselect());
    // The hours scroll, also by keyboard.
    const viewDidMount = () => box.current?.querySelector(".ec-time-grid .ec-main")?.setAttribute("tabindex", "0");
    const created = createCalendar(box.current, [TimeGrid, DayGrid, Interaction], { ...options, viewDidMount });
    grid.current = created;
    addEventListener("pointerdown", notePress, true);
    return () => {
      removeEventListener("pointerdown", notePress, true);
      grid.current = undefined;
      void destroyCalendar(created);
    };
  }, [view, settings]);
  useLayoutEffect(() => void grid.current?.setOption("date", day), [day]);
  useEffect(() => {
    const hours = isScrolled(view) ? box.current?.querySelector(".ec-main") : undefined;
    const width = box.current?.querySelector(".ec-col-head")?.clientWidth ?? 0;
    if (hours) hours.scrollLeft = daysBetween(startOfWeek(day, firstWeekday()), day) * width;
  }, [view, day, settings]);
  // Each event gets a new element, which ends a drag and loses the focus. Most reloads bring no change.
  const content = useMemo(() => JSON.stringify(entries), [entries]);
  useLayoutEffect(() => {
    const focused = focusedKey();
    grid.current?.setOption("events", entries.map((entry) => inputOf(entry, view)));
    // The grid is drawn in a microtask that is queued by now.
    if (focused) queueMicrotask(() => focusEntry(focused));
  }, [content, view, settings]);
  return <div ref={box} class={`calendar-grid is-${view}`} />;
}

export function Grid(props: Props) {
  const loading = useOnDemand(gridLibrary);
  return loading.loaded ? <LoadedGrid {...props} library={loading.loaded} /> : <NotLoaded {...loading} />;
}
