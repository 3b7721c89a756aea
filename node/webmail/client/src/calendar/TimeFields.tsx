// The editor's fields for the start, the end and the zone of an event.

import { Globe } from "lucide";
import { useState } from "preact/hooks";
import { t } from "../core";
import { Button, Checkbox, Select, TextField } from "../ui";
import { type DraftTimes, spanOfDraft, withStart } from "./draft";
import { spanText, zoneText } from "./format";
import { MIDNIGHT, addDays, at, dayOf, isDay, timeOf, toInstant, userZone } from "./time";

interface DayFieldProps {
  label: string;
  day: string;
  onDay: (day: string) => void;
  error?: string;
}

/** Reports only complete dates, and keeps what is being typed meanwhile. */
export function DayField({ label, day, onDay, error }: DayFieldProps) {
  const [typed, setTyped] = useState<string>();
  const onValue = (text: string) => {
    setTyped(isDay(text) ? undefined : text);
    if (isDay(text)) onDay(text);
  };
  const limits = { min: "1000-01-01", max: "9998-12-31" };
  return <TextField type="date" label={label} value={typed ?? day} onValue={onValue} error={error} required {...limits} />;
}

function ClockField({ label, local, onLocal }: { label: string; local: string; onLocal: (local: string) => void }) {
  const [isEmpty, setEmpty] = useState(false);
  const onValue = (text: string) => {
    setEmpty(text === "");
    if (text) onLocal(at(local, `${text.slice(0, 5)}:00`));
  };
  return <TextField type="time" label={label} value={isEmpty ? "" : local.slice(11, 16)} onValue={onValue} required />;
}

const focusSelect = (element: HTMLElement | null) => element?.querySelector("select")?.focus();

function ZoneField({ zone, onZone }: { zone: string | null; onZone: (zone: string | null) => void }) {
  const [isOpen, setOpen] = useState(false);
  const floating = t("Local time everywhere");
  if (!isOpen) {
    const name = zone ? zoneText(zone) : floating;
    return (
      <Button variant="plain" small icon={Globe} aria-label={t("Time zone: {zone}", { zone: name })} onClick={() => setOpen(true)}>
        {name}
      </Button>
    );
  }
  const names = new Set([userZone(), zone ?? userZone(), "Etc/UTC", ...Intl.supportedValuesOf("timeZone")]);
  const options = [...[...names].map((value) => ({ value, label: zoneText(value) })), { value: "", label: floating }];
  return (
    <span ref={focusSelect}>
      <Select label={t("Time zone")} hideLabel value={zone ?? ""} options={options} onValue={(value) => onZone(value || null)} />
    </span>
  );
}

export const endsBeforeStart = ({ start, end, isAllDay }: DraftTimes): boolean => (isAllDay ? end <= start : end < start);

export function TimeFields({ times, onTimes }: { times: DraftTimes; onTimes: (times: DraftTimes) => void }) {
  const { isAllDay, start, end, zone } = times;
  // The times of day come back when "All day" is turned off again.
  const [timed, setTimed] = useState({ start: at(start, "09:00:00"), end: at(start, "10:00:00"), zone: zone ?? userZone() });
  const lastDay = isAllDay ? addDays(end, -1) : dayOf(end);
  const moveTo = (local: string) => onTimes(endsBeforeStart(times) ? { ...times, start: local } : withStart(times, local));
  const setAllDay = (wanted: boolean) => {
    if (wanted) setTimed({ start, end, zone: zone ?? userZone() });
    const last = end > start && end === at(end) ? addDays(end, -1) : lastDay;
    const timedEnd = at(timeOf(timed.end) === MIDNIGHT ? end : lastDay, timeOf(timed.end));
    onTimes(
      wanted
        ? { isAllDay: true, zone: null, start: at(start), end: at(addDays(last, 1)) }
        : { isAllDay: false, zone: timed.zone, start: at(start, timeOf(timed.start)), end: timedEnd },
    );
  };
  const isElsewhere = zone !== null && toInstant(start, zone) !== toInstant(start);
  return (
    <div class="event-times">
      <div class={isAllDay ? "event-time-fields is-all-day" : "event-time-fields"}>
        <DayField label={t("Start date")} day={dayOf(start)} onDay={(day) => moveTo(at(day, timeOf(start)))} />
        {!isAllDay && <ClockField label={t("Start time")} local={start} onLocal={moveTo} />}
        <DayField
          label={t("End date")}
          day={lastDay}
          error={endsBeforeStart(times) ? t("The end is before the start.") : undefined}
          onDay={(day) => onTimes({ ...times, end: isAllDay ? at(addDays(day, 1)) : at(day, timeOf(end)) })}
        />
        {!isAllDay && <ClockField label={t("End time")} local={end} onLocal={(local) => onTimes({ ...times, end: local })} />}
      </div>
      <div class="row event-wrap">
        <Checkbox label={t("All day")} checked={isAllDay} onValue={setAllDay} />
        {!isAllDay && <ZoneField zone={zone} onZone={(other) => onTimes({ ...times, zone: other })} />}
      </div>
      {isElsewhere && <p class="muted small">{t("Your time: {time}", { time: spanText(spanOfDraft(times)) })}</p>}
    </div>
  );
}
