// The editor's fields for the start, the end and the zone of an event.

import { Globe } from "lucide";
import { useState } from "preact/hooks";
import { t, zoneNames, zoneText } from "../core";
import { Button, Checkbox, ClockField, DayField, Select } from "../ui";
import { type DraftTimes, spanOfDraft, withStart } from "./draft";
import { spanText } from "./format";
import { MIDNIGHT, addDays, at, dayOf, timeOf, toInstant, userZone } from "./time";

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
  const names = zoneNames(userZone(), zone ?? userZone());
  const options = [...names.map((value) => ({ value, label: zoneText(value) })), { value: "", label: floating }];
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
        <DayField label={t("Start date")} value={dayOf(start)} onValue={(day) => moveTo(at(day, timeOf(start)))} />
        {!isAllDay && <ClockField label={t("Start time")} value={start.slice(11, 16)} onValue={(time) => moveTo(at(start, `${time}:00`))} />}
        <DayField
          label={t("End date")}
          value={lastDay}
          error={endsBeforeStart(times) ? t("The end is before the start.") : undefined}
          onValue={(day) => onTimes({ ...times, end: isAllDay ? at(addDays(day, 1)) : at(day, timeOf(end)) })}
        />
        {!isAllDay && <ClockField label={t("End time")} value={end.slice(11, 16)} onValue={(time) => onTimes({ ...times, end: at(end, `${time}:00`) })} />}
      </div>
      <div class="row event-wrap">
        <Checkbox label={t("All day")} checked={isAllDay} onValue={setAllDay} />
        {!isAllDay && <ZoneField zone={zone} onZone={(other) => onTimes({ ...times, zone: other })} />}
      </div>
      {isElsewhere && <p class="muted small">{t("Your time: {time}", { time: spanText(spanOfDraft(times)) })}</p>}
    </div>
  );
}
