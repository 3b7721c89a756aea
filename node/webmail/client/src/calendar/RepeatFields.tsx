// The editor's fields for the recurrence of an event.

import { useState } from "preact/hooks";
import { t } from "../core";
import { DayField, Select, TextField } from "../ui";
import type { Draft } from "./draft";
import { monthlyText, repeatText, weekdayText, weekdays } from "./format";
import { type Repeat, WEEKDAYS, WORKDAYS, isLastOfMonth, newRepeat, weekdayName } from "./repeat";
import { addDays } from "./time";
import type { Weekday } from "./types";

const LONGEST_INTERVAL = 99;
const HIGHEST_COUNT = 999;

interface Props {
  repeat: Repeat;
  start: string;
  onRepeat: (repeat: Repeat) => void;
}

function CountField(props: { label: string; count: number; max: number; onCount: (count: number) => void }) {
  const { label, count, onCount } = props;
  const max = Math.max(props.max, count);
  const [typed, setTyped] = useState<string>();
  const onValue = (text: string) => {
    const isValid = /^[1-9]\d*$/.test(text) && Number(text) <= max;
    setTyped(isValid ? undefined : text);
    if (isValid) onCount(Number(text));
  };
  return <TextField type="number" label={label} value={typed ?? String(count)} onValue={onValue} min={1} max={max} required />;
}

function DayToggles({ repeat, start, onRepeat }: Props) {
  const chosen = repeat.days.length > 0 ? repeat.days : [weekdayName(start)];
  const toggle = (day: Weekday) => {
    const days = WEEKDAYS.filter((one) => chosen.includes(one) !== (one === day));
    onRepeat({ ...repeat, days: days.join() === weekdayName(start) ? [] : days });
  };
  return (
    <div class="event-weekdays" role="group" aria-label={t("Days of the week")}>
      {weekdays().map((day) => (
        <button key={day} type="button" aria-label={weekdayText(day, "long")} aria-pressed={chosen.includes(day)} onClick={() => toggle(day)}>
          {weekdayText(day, "narrow")}
        </button>
      ))}
    </div>
  );
}

function RuleFields({ repeat, start, onRepeat }: Props) {
  const { frequency, count, until } = repeat;
  const change = (changes: Partial<Repeat>) => onRepeat({ ...repeat, ...changes });
  const every = { daily: t("Every … days"), weekly: t("Every … weeks"), monthly: t("Every … months"), yearly: t("Every … years") };
  const kinds: Repeat["monthly"][] = isLastOfMonth(start) ? ["day", "nth", "last"] : ["day", "nth"];
  const ends = [
    { value: "never", label: t("Never") },
    { value: "until", label: t("On a date") },
    { value: "count", label: t("After … times") },
  ];
  const setEnd = (end: string) =>
    change({ count: end === "count" ? 10 : null, until: end === "until" ? addDays(start, 90) : null });
  return (
    <div class="event-rule">
      <div class="event-columns">
        <CountField label={every[frequency]} count={repeat.interval} max={LONGEST_INTERVAL} onCount={(interval) => change({ interval })} />
        <Select label={t("Ends")} value={count ? "count" : until ? "until" : "never"} options={ends} onValue={setEnd} />
        {count && <CountField label={t("Times")} count={count} max={HIGHEST_COUNT} onCount={(other) => change({ count: other })} />}
        {until && <DayField label={t("Last date")} value={until} onValue={(day) => change({ until: day })} />}
      </div>
      {frequency === "weekly" && <DayToggles repeat={repeat} start={start} onRepeat={onRepeat} />}
      {frequency === "monthly" && (
        <Select
          label={t("Day of the month")}
          value={kinds.includes(repeat.monthly) ? repeat.monthly : "nth"}
          options={kinds.map((value) => ({ value, label: monthlyText(value, start) }))}
          onValue={(monthly) => change({ monthly })}
        />
      )}
      <p class="muted small">{repeatText(repeat, start)}</p>
    </div>
  );
}

function presetOf(repeat: Draft["repeat"]): Repeat["frequency"] | "none" | "workdays" | "kept" {
  if (repeat === null || repeat === "kept") return repeat ?? "none";
  const isWorkdays = repeat.frequency === "weekly" && repeat.interval === 1 && repeat.days.join() === WORKDAYS.join();
  return isWorkdays ? "workdays" : repeat.frequency;
}

/** `canKeep` says that the event has a rule which the editor cannot express. */
export function RepeatFields(props: { draft: Draft; canKeep: boolean; onRepeat: (repeat: Draft["repeat"]) => void }) {
  const { draft, canKeep, onRepeat } = props;
  const rule = draft.repeat === "kept" ? null : draft.repeat;
  const options: { value: ReturnType<typeof presetOf>; label: string }[] = [
    { value: "none", label: t("Does not repeat") },
    { value: "daily", label: t("Daily") },
    { value: "workdays", label: t("Every weekday") },
    { value: "weekly", label: t("Weekly") },
    { value: "monthly", label: t("Monthly") },
    { value: "yearly", label: t("Yearly") },
  ];
  if (canKeep) options.push({ value: "kept", label: t("Repeats by a rule from another program") });
  const choose = (preset: ReturnType<typeof presetOf>) => {
    const end = { count: rule?.count ?? null, until: rule?.until ?? null };
    if (preset === "none" || preset === "kept") onRepeat(preset === "kept" ? preset : null);
    else onRepeat(preset === "workdays" ? { ...newRepeat("weekly"), ...end, days: WORKDAYS } : { ...newRepeat(preset), ...end });
  };
  return (
    <>
      <Select label={t("Repeat")} value={presetOf(draft.repeat)} options={options} onValue={choose} />
      {rule && <RuleFields repeat={rule} start={draft.start} onRepeat={onRepeat} />}
    </>
  );
}
