// The calendar's page: the sidebar, the toolbar, and the view or the search that the route names.

import "./calendar.css";
import "./grid.css";
import "./event.css";

import { CalendarDays, ChevronLeft, ChevronRight, Plus, Search } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { CAPABILITY, accountsWith, choicePreference, firstWeekday, isPhone, isolate, navigate, route, t, usePush, useShortcuts, useTitle } from "../core";
import { Banner, Button, Empty, Fab, Failure, IconButton, MiniMonth, Segmented, Skeleton, Spinner, Workspace, closeDrawer } from "../ui";
import { pendingChanges } from "./actions";
import { Agenda, type OnOpen, byEachDay, byFirstDay } from "./Agenda";
import { CalendarList } from "./CalendarList";
import { type OwnedCalendar, calendarKey, calendars, loadCalendars } from "./calendars";
import { Details } from "./Details";
import { editNew, usualTimes } from "./Editor";
import { type Entries, type Entry, readEntries, searchEntries, withRooms } from "./entries";
import { focusEntry } from "./focus";
import { withForeseen } from "./foreseen";
import { dayText, daysText } from "./format";
import { Grid } from "./Grid";
import { VIEWS, type View, daysOfView, placeHref, turned } from "./place";
import { useCalendarShortcuts } from "./shortcuts";
import { addDays, isDay, spanOfDays, today } from "./time";
import { useLoaded } from "./use-loaded";

interface Place {
  view: View;
  day: string;
  search?: string;
}

/** Reads the route. The view that was used last is the usual one, except on phones. */
function usePlace(): Place {
  const [, name, argument = ""] = route.value.path;
  const usual = choicePreference("calendarView", VIEWS, "week");
  const named = VIEWS.find((view) => view === name);
  useEffect(() => {
    if (named && !isPhone.value && usual.value !== named) usual.value = named;
  }, [named]);
  const view = named ?? (isPhone.value ? "agenda" : usual.value);
  const isUsable = isDay(argument) && argument > "1001" && argument < "9998";
  return { view, day: named && isUsable ? argument : today(), search: name === "search" ? argument : undefined };
}

function headingOf({ view, day, search }: Place): string {
  const [first, end] = daysOfView(view, day, firstWeekday());
  if (search !== undefined) return t("Events with “{text}”", { text: isolate(search) });
  if (view === "month") return dayText(day, { year: "numeric", month: "long" });
  if (view === "day") return dayText(day, isPhone.value ? undefined : { dateStyle: "full" });
  return daysText(first, addDays(end, -1), { year: "numeric", month: "short", day: "numeric" });
}

function Toolbar({ place }: { place: Place }) {
  const { view, day } = place;
  const heading = headingOf(place);
  const labels = { day: t("Day"), week: t("Week"), month: t("Month"), agenda: t("Agenda") };
  useTitle(heading);
  if (place.search !== undefined) {
    return (
      <div class="calendar-toolbar">
        <IconButton icon={ChevronLeft} label={t("Back to the calendar")} onClick={() => navigate(placeHref(view, day))} />
        <h1 class="truncate">{heading}</h1>
      </div>
    );
  }
  return (
    <div class="calendar-toolbar">
      <Button onClick={() => navigate(placeHref(view, today()))}>{t("Today")}</Button>
      <IconButton icon={ChevronLeft} label={t("Previous period")} shortcut="k" onClick={() => navigate(placeHref(view, turned(view, day, -1)))} />
      <IconButton icon={ChevronRight} label={t("Next period")} shortcut="j" onClick={() => navigate(placeHref(view, turned(view, day, 1)))} />
      <h1 class="truncate" aria-live="polite">{heading}</h1>
      <div class="calendar-views">
        <Segmented label={t("View")} value={view} options={VIEWS.map((value) => ({ value, label: labels[value] }))} onValue={(other) => navigate(placeHref(other, day))} />
      </div>
    </div>
  );
}

function Listing({ place, entries, onOpen }: { place: Place; entries: Entry[]; onOpen: OnOpen }) {
  if (place.search !== undefined) {
    const days = byFirstDay(entries);
    return days.length > 0 ? <Agenda days={days} onOpen={onOpen} /> : <Empty icon={Search} title={t("No events found")} />;
  }
  const days = byEachDay(entries, ...daysOfView("agenda", place.day, firstWeekday()));
  return days.length > 0 ? <Agenda days={days} onOpen={onOpen} /> : <Empty icon={CalendarDays} title={t("No events in these four weeks")} />;
}

function Events({ place, all }: { place: Place; all: OwnedCalendar[] }) {
  const { view, day, search } = place;
  const shown = search === undefined ? all.filter(({ isVisible }) => isVisible) : all;
  const span = spanOfDays(...daysOfView(view, day, firstWeekday()));
  const period = JSON.stringify(search ?? span);
  const load = async (signal: AbortSignal): Promise<Entries & { period: string }> => ({
    ...(await withRooms(await (search === undefined ? readEntries(shown, { span }, signal) : searchEntries(shown, search, signal)), signal)),
    period,
  });
  const { value, error, isCurrent, isFresh, seen, reload } = useLoaded(period + JSON.stringify(shown), load);
  const shownKeys = shown.map(calendarKey);
  const entries = withForeseen(value?.list ?? [], seen).filter(({ calendar }) => shownKeys.includes(calendarKey(calendar)));
  const [open, setOpen] = useState<{ entry: Entry; anchor: DOMRect }>();
  const onOpen: OnOpen = (entry, element) => setOpen({ entry, anchor: element.getBoundingClientRect() });
  const close = () => {
    setOpen(undefined);
    if (open) queueMicrotask(() => focusEntry(open.entry.key));
  };
  useEffect(() => setOpen(undefined), [period, view]);
  useCalendarShortcuts(view, day, entries);
  if (isCurrent && error !== undefined) return <Failure error={error} onRetry={reload} />;
  const isList = view === "agenda" || search !== undefined;
  const list = value?.period === period ? <Listing place={place} entries={entries} onOpen={onOpen} /> : <Skeleton />;
  return (
    <div class="calendar-events" aria-busy={!isFresh || pendingChanges.value > 0}>
      {value?.isComplete === false && <Banner tone="warn">{t("There are too many events to show all of them.")}</Banner>}
      {isList ? list : <Grid view={view} day={day} entries={entries} onOpen={onOpen} />}
      {!isList && !isCurrent && <div class="calendar-loading"><Spinner /></div>}
      {open && <Details key={open.entry.key} {...open} onClose={close} />}
    </div>
  );
}

export function CalendarPage() {
  const place = usePlace();
  const accounts = accountsWith(CAPABILITY.calendars).map(({ id }) => id).join();
  const [error, setError] = useState<unknown>();
  const load = () => void loadCalendars().then(() => setError(undefined), setError);
  useEffect(load, [accounts]);
  usePush("Calendar", load);
  const all = calendars.value;
  const create = () => {
    closeDrawer();
    void editNew(usualTimes(place.day));
  };
  useShortcuts(t("Calendar"), [{ keys: "c", label: t("New event"), run: create }]);
  const sidebar = (
    <>
      <Button class="sidebar-action" variant="primary" icon={Plus} onClick={create}>{t("New event")}</Button>
      <MiniMonth day={place.day} hrefOf={(day) => placeHref(place.view, day)} />
      {all && <CalendarList calendars={all} />}
    </>
  );
  const pending = error === undefined ? <Skeleton /> : <Failure error={error} onRetry={load} />;
  return (
    <Workspace sidebar={sidebar}>
      <Toolbar place={place} />
      {all ? <Events place={place} all={all} /> : pending}
      <Fab icon={Plus} label={t("New event")} onClick={create} />
    </Workspace>
  );
}
