// The editor's fields for guests and a room, with the times at which they are busy.

import { CalendarSearch } from "lucide";
import { RecipientField, isValidAddress, listRooms } from "../contacts";
import { formatDate, formatTime, t } from "../core";
import { Button, Select } from "../ui";
import { type Busy, readAvailability } from "./availability";
import { type Draft, spanOfDraft, withStart } from "./draft";
import type { Opened } from "./entries";
import { SEARCHED_DAYS, nextFreeTime } from "./free-time";
import { type Person, emailOf, nameOf } from "./people";
import { HOUR, MINUTE, type Span, addDays, at, dayOf, overlaps, spanOfDays, toInstant, toLocal } from "./time";
import { useLoaded } from "./use-loaded";

/** Participants whose times are shown, and rooms whose times are read. Each costs two method calls. */
const COMPARED_PEOPLE = 30;
const COMPARED_ROOMS = 90;
const CLICK_STEP = 30 * MINUTE;

interface Props {
  draft: Draft;
  owner: Person;
  /** The meeting as it is stored. */
  opened?: Opened;
  onChange: (changes: Partial<Draft>) => void;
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

function RoomField(props: Props) {
  const { draft, onChange } = props;
  const listed = useLoaded("rooms", listRooms).value ?? [];
  const chosen = emailOf(draft.room?.email);
  const rooms = draft.room && !listed.some(({ email }) => emailOf(email) === chosen) ? [draft.room, ...listed] : listed;
  const span = spanOfDraft(draft);
  const { busyOf } = useBusy(span.end > span.start ? rooms.slice(0, COMPARED_ROOMS) : [], span, props);
  if (rooms.length === 0) return null;
  const isBusy = (room: Person) => busyOf(room)?.some((period) => overlaps(period, span));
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

function BusyRow(props: { person: Person; busy?: Busy[]; isKnown: boolean; span: Span; onStart: (start: number) => void }) {
  const { person, busy, isKnown, span, onStart } = props;
  const hours = hoursAround(span);
  const clashes = busy?.filter((period) => overlaps(period, span)) ?? [];
  const clash = clashes.every((period) => period.isTentative) ? t("Maybe busy") : t("Busy");
  const state = busy ? (clashes.length > 0 ? clash : t("Free")) : t("Unknown");
  const pick = ({ currentTarget, clientX }: MouseEvent & { currentTarget: Element }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    onStart(hours.start + Math.floor((((clientX - left) / width) * (hours.end - hours.start)) / CLICK_STEP) * CLICK_STEP);
  };
  return (
    <li>
      <bdi class="truncate">{nameOf(person)}</bdi>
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
    </li>
  );
}

function FreeTimes(props: Props & { people: Person[] }) {
  const { draft, people, onChange } = props;
  const span = spanOfDraft(draft);
  const day = dayOf(toLocal(span.start));
  const { busyOf, isCurrent } = useBusy(people, spanOfDays(day, addDays(day, SEARCHED_DAYS)), props);
  const busy = people.flatMap((person) => busyOf(person) ?? []);
  const hasClash = busy.some((period) => overlaps(period, span));
  const next = hasClash && !draft.isAllDay ? nextFreeTime(busy, span, Date.now()) : undefined;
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
          <BusyRow key={person.email} person={person} busy={busyOf(person)} isKnown={isCurrent} span={span} onStart={moveTo} />
        ))}
      </ul>
      {next && time && (
        <Button small icon={CalendarSearch} onClick={() => moveTo(next.start)}>
          {t("Next free time: {time}", { time })}
        </Button>
      )}
      {hasClash && !next && !draft.isAllDay && <p class="muted small">{t("No common free time in the next two weeks.")}</p>}
    </section>
  );
}

export function MeetingFields(props: Props) {
  const { draft, owner, onChange } = props;
  const guests = draft.guests.filter(({ email }) => isValidAddress(email) && emailOf(email) !== owner.email);
  const invited = [...guests.slice(0, COMPARED_PEOPLE), ...(draft.room ? [draft.room] : [])];
  return (
    <>
      <div class="event-guests">
        <RecipientField label={t("Guests")} name="guests" value={draft.guests} onChange={(value) => onChange({ guests: value })} />
      </div>
      <RoomField {...props} />
      {invited.length > 0 && draft.end > draft.start && <FreeTimes {...props} people={[owner, ...invited]} />}
    </>
  );
}
