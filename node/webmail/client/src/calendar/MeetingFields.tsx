// The editor's fields for guests and a room, with the times at which they are busy.

import { CalendarSearch, UserPlus } from "lucide";
import { useMemo, useRef, useState } from "preact/hooks";
import { RecipientField, isValidAddress, listRooms } from "../contacts";
import { formatDate, formatTime, t } from "../core";
import { Button, Select } from "../ui";
import { type Busy, readAvailability } from "./availability";
import { clashesOf, comparedFrom, foldedOnto, periodOf, spansIn } from "./clashes";
import { type Draft, eventOf, spanOfDraft, withStart } from "./draft";
import type { Opened } from "./entries";
import { datesText } from "./format";
import { SEARCHED_DAYS, nextFreeTime } from "./free-time";
import { type Person, emailOf, nameOf } from "./people";
import { editedEvent, keyOf } from "./series";
import { HOUR, MINUTE, type Span, addDays, at, dayOf, overlaps, spanOfDays, toInstant, toLocal } from "./time";
import { useLoaded } from "./use-loaded";

/** Participants whose times are shown, and rooms whose times are read. Each costs two method calls. */
const COMPARED_PEOPLE = 30;
const COMPARED_ROOMS = 90;
const CLICK_STEP = 30 * MINUTE;

interface Props {
  draft: Draft;
  before: Draft;
  owner: Person;
  /** The meeting as it is stored. */
  opened?: Opened;
  onChange: (changes: Partial<Draft>) => void;
}

/** `spans` are the compared times of the meeting. */
type Compared = Props & { spans: Span[] };

/** Returns the time of a meeting, and of a series also its later times for a year. Undefined if those are not known. */
function comparedTimes({ draft, before, owner, opened }: Props): Span[] | undefined {
  const span = spanOfDraft(draft);
  if (!draft.repeat || !(span.end > span.start)) return [span];
  const edit = opened && { key: keyOf(opened.event, opened.series), before, after: draft };
  const event = edit ? editedEvent(opened, edit, "all") : eventOf("", draft, owner);
  const spans = spansIn(event, comparedFrom(span.start));
  // The day of a new series need not be one of its rule.
  return spans && (opened || spans.length === 0 ? [span, ...spans.filter(({ start }) => start > span.start)] : spans);
}

/** Returns a function that tells when somebody is busy in a period, apart from the edited meeting itself. */
function useBusy(people: Person[], span: Span, { opened }: Props) {
  const emails = people.map(({ email }) => emailOf(email));
  const key = JSON.stringify([emails, span]);
  const question = { ...span, withoutUid: opened?.series.uid };
  const { value, isCurrent } = useLoaded(key, (signal) => readAvailability(emails, question, signal));
  const busyOf = ({ email }: Person): Busy[] | undefined => (isCurrent ? value?.get(emailOf(email)) : undefined);
  return { busyOf, isCurrent };
}

function RoomField(props: Compared) {
  const { draft, spans, onChange } = props;
  const listed = useLoaded("rooms", listRooms).value ?? [];
  const chosen = emailOf(draft.room?.email);
  const rooms = draft.room && !listed.some(({ email }) => emailOf(email) === chosen) ? [draft.room, ...listed] : listed;
  const span = periodOf(spans);
  const { busyOf } = useBusy(span.end > span.start ? rooms.slice(0, COMPARED_ROOMS) : [], span, props);
  if (rooms.length === 0) return null;
  const isBusy = (room: Person) => {
    const busy = busyOf(room);
    return busy && clashesOf(spans, busy).length > 0;
  };
  const labelOf = (room: Person) => {
    const values = { room: nameOf(room) };
    if (isBusy(room) === undefined) return values.room;
    return isBusy(room) ? t("{room} (busy)", values) : t("{room} (free)", values);
  };
  const sorted = [...rooms.filter((room) => !isBusy(room)), ...rooms.filter(isBusy)];
  const options = sorted.map((room) => ({ value: emailOf(room.email), label: labelOf(room) }));
  const choose = (value: string) => {
    const room = rooms.find(({ email }) => emailOf(email) === value) ?? null;
    const followsRoom = draft.place === (draft.room ? nameOf(draft.room) : "");
    onChange(followsRoom ? { room, place: room ? nameOf(room) : "" } : { room });
  };
  return <Select label={t("Room")} value={chosen} options={[{ value: "", label: t("No room") }, ...options]} onValue={choose} />;
}

/** Returns the hours that the timeline shows: those of a long working day, and the meeting. */
function hoursAround(span: Span): Span {
  const day = dayOf(toLocal(span.start));
  const morning = toInstant(at(day, "08:00:00"));
  const hour = (instant: number, round: (hours: number) => number) => morning + round((instant - morning) / HOUR / 2) * 2 * HOUR;
  const end = Math.min(spanOfDays(day).end, Math.max(morning + 12 * HOUR, hour(span.end, Math.ceil)));
  return { start: Math.min(morning, hour(span.start, Math.floor)), end };
}

function placed({ start, end }: Span, hours: Span) {
  const share = (instant: number) => Math.min(100, Math.max(0, (100 * (instant - hours.start)) / (hours.end - hours.start)));
  return { left: `${share(start)}%`, width: `${share(end) - share(start)}%` };
}

function BusyRow(props: { person: Person; isOptional: boolean; busy?: Busy[]; isKnown: boolean; span: Span; spans: Span[]; onStart: (start: number) => void }) {
  const { person, busy, isKnown, span, spans, onStart } = props;
  const hours = hoursAround(span);
  const clashes = clashesOf(spans, busy ?? []);
  const clash = clashesOf(clashes, busy?.filter((period) => !period.isTentative) ?? []).length > 0 ? t("Busy") : t("Maybe busy");
  const state = busy ? (clashes.length > 0 ? clash : t("Free")) : t("Unknown");
  const pick = ({ currentTarget, clientX }: MouseEvent & { currentTarget: Element }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    onStart(hours.start + Math.floor((((clientX - left) / width) * (hours.end - hours.start)) / CLICK_STEP) * CLICK_STEP);
  };
  return (
    <li>
      <span class="busy-name">
        <bdi class="truncate">{nameOf(person)}</bdi>
        {props.isOptional && <span class="muted small">{t("Optional")}</span>}
      </span>
      <span class={busy ? "busy-track" : "busy-track is-unknown"} onClick={pick}>
        {busy
          ?.filter((period) => overlaps(period, hours))
          .map((period) => (
            <span key={period.start} class={period.isTentative ? "busy-period is-tentative" : "busy-period"} style={placed(period, hours)}>
              <span class="visually-hidden">{t("Busy from {start} to {end}.", { start: formatTime(period.start), end: formatTime(period.end) })}</span>
            </span>
          ))}
        <span class="busy-wanted" style={placed(span, hours)} />
      </span>
      <span class={clashes.length > 0 ? "busy-state is-busy" : "busy-state"}>{isKnown && state}</span>
      {spans.length > 1 && clashes.length > 0 && <span class="busy-dates">{datesText(clashes)}</span>}
    </li>
  );
}

function FreeTimes(props: Compared & { people: Person[] }) {
  const { draft, people, spans, opened, onChange } = props;
  const span = spanOfDraft(draft);
  const day = dayOf(toLocal(span.start));
  const lastDay = dayOf(toLocal(spans.at(-1)?.start ?? span.start));
  const { busyOf, isCurrent } = useBusy(people, spanOfDays(day, addDays(lastDay, SEARCHED_DAYS)), props);
  const isOptional = (person: Person) => draft.optionalGuests.includes(person);
  // A meeting does not wait for its optional guests.
  const busy = people.filter((person) => !isOptional(person)).flatMap((person) => busyOf(person) ?? []);
  // A new series needs a time of day that is free on all its days.
  const isNewSeries = spans.length > 1 && !opened?.series.recurrenceRule;
  const avoided = isNewSeries ? foldedOnto(span, spans, busy) : busy;
  const hasClash = avoided.some((period) => overlaps(period, span));
  const found = hasClash && !draft.isAllDay ? nextFreeTime(avoided, span, Date.now()) : undefined;
  const next = found && (!isNewSeries || dayOf(toLocal(found.start)) === day) ? found : undefined;
  const moveTo = (start: number) => draft.isAllDay || onChange(withStart(draft, toLocal(start, draft.zone)));
  const hours = hoursAround(span);
  const marks = Array.from({ length: Math.ceil((hours.end - hours.start) / (4 * HOUR)) }, (_, n) => hours.start + 4 * n * HOUR);
  const time = next && formatDate(next.start, { weekday: "short", month: "short", day: "numeric", hour: "numeric", minute: "2-digit" });
  return (
    <section class="busy-times" aria-label={t("Free times")} aria-busy={!isCurrent}>
      <div class="busy-hours" aria-hidden="true">
        {marks.map((start) => (
          <span key={start} style={{ left: placed({ start, end: start }, hours).left }}>
            {formatDate(start, { hour: "numeric" })}
          </span>
        ))}
      </div>
      <ul>
        {people.map((person) => (
          <BusyRow key={person.email} person={person} isOptional={isOptional(person)} busy={busyOf(person)} isKnown={isCurrent} span={span} spans={spans} onStart={moveTo} />
        ))}
      </ul>
      {next && time && (
        <Button small icon={CalendarSearch} onClick={() => moveTo(next.start)}>
          {t("Next free time: {time}", { time })}
        </Button>
      )}
      {hasClash && !next && !isNewSeries && !draft.isAllDay && <p class="muted small">{t("No common free time in the next two weeks.")}</p>}
    </section>
  );
}

export function MeetingFields(props: Props) {
  const { draft, owner, onChange } = props;
  const [wantsOptional, setWantsOptional] = useState(draft.optionalGuests.length > 0);
  const field = useRef<HTMLDivElement>(null);
  const showOptional = () => {
    setWantsOptional(true);
    queueMicrotask(() => field.current?.querySelector("input")?.focus());
  };
  // A guest that is entered in one field leaves the other.
  const without = (all: Person[], others: Person[]) => all.filter((one) => others.every(({ email }) => emailOf(email) !== emailOf(one.email)));
  const guests = [...draft.guests, ...draft.optionalGuests].filter(({ email }) => isValidAddress(email) && emailOf(email) !== owner.email);
  const invited = [...guests.slice(0, COMPARED_PEOPLE), ...(draft.room ? [draft.room] : [])];
  const times = useMemo(() => comparedTimes(props), [draft.start, draft.end, draft.zone, draft.isAllDay, draft.repeat]);
  const spans = times ?? [spanOfDraft(draft)];
  return (
    <div class="event-meeting">
      <div class="event-guests">
        <RecipientField label={t("Guests")} name="guests" value={draft.guests} onChange={(value) => onChange({ guests: value, optionalGuests: without(draft.optionalGuests, value) })} />
      </div>
      {wantsOptional ? (
        <div class="event-guests" ref={field}>
          <RecipientField label={t("Optional")} name="optional-guests" value={draft.optionalGuests} onChange={(value) => onChange({ optionalGuests: value, guests: without(draft.guests, value) })} />
        </div>
      ) : <Button small variant="plain" icon={UserPlus} onClick={showOptional}>{t("Add optional guests")}</Button>}
      <RoomField {...props} spans={spans} />
      {invited.length > 0 && draft.end > draft.start && <FreeTimes {...props} spans={spans} people={[owner, ...invited]} />}
      {invited.length > 0 && !times && <p class="muted small">{t("The other dates of this series are not compared.")}</p>}
    </div>
  );
}
