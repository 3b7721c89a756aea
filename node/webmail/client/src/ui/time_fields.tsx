// Fields for days and times. The browser's own ones ignore the user's clock, order of dates and first day of the week.

import { CalendarDays, Clock } from "lucide";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { formatDate, formatDigits, fromWall, parseClock, parseDay, parseLocal, t, today, userZone, wall, zoneText } from "../core";
import { IconButton } from "./button";
import { useField } from "./fields";
import { classes } from "./icon";
import { MiniMonth } from "./month";
import { Popover } from "./popover";

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;

interface FieldProps {
  label: string;
  value: string;
  /** Gets only complete values. While the text is none, the form cannot be submitted. */
  onValue: (value: string) => unknown;
  hint?: string;
  error?: string;
  id?: string;
}

interface Kind {
  write: (value: string) => string;
  read: (text: string) => string | undefined;
  /** Returns the value after the arrow up (1) or down (-1). */
  step: (value: string, direction: number) => string;
  isClock?: boolean;
  picker: (value: string, pick: (value: string) => void) => ComponentChildren;
}

function TypedField({ kind, value, onValue, error, ...rest }: FieldProps & { kind: Kind }) {
  const input = useRef<HTMLInputElement>(null);
  const [typed, setTyped] = useState<string>();
  const [isRefused, setRefused] = useState(false);
  const [isOpen, setOpen] = useState(false);
  const problem = typed === undefined || kind.read(typed) !== undefined ? "" : t("Write it like {example}.", { example: kind.write(value || today()) });
  const { control, label, note } = useField({ ...rest, error: (isRefused && problem) || error });
  useLayoutEffect(() => input.current?.setCustomValidity(problem), [problem]);
  useLayoutEffect(() => {
    if (document.activeElement !== input.current) setTyped(undefined);
  }, [value]);
  const onText = (text: string) => {
    const found = kind.read(text);
    setTyped(text);
    setRefused(false);
    if (found !== undefined) onValue(found);
  };
  const pick = (picked: string) => {
    setTyped(undefined);
    setOpen(false);
    onValue(picked);
  };
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.isComposing || (event.key !== "ArrowUp" && event.key !== "ArrowDown")) return;
    event.preventDefault();
    if (event.altKey) setOpen(true);
    else pick(kind.step(value, event.key === "ArrowUp" ? 1 : -1));
  };
  const choose = kind.isClock ? t("Choose a time") : t("Choose a day");
  return (
    <div class="field">
      {label}
      <div class="time-field">
        <input
          class="input"
          autocomplete="off"
          spellcheck={false}
          {...control}
          ref={input}
          value={typed ?? kind.write(value)}
          onInput={(event) => onText(event.currentTarget.value)}
          onBlur={() => (problem ? setRefused(true) : setTyped(undefined))}
          onKeyDown={onKeyDown}
        />
        <IconButton small icon={kind.isClock ? Clock : CalendarDays} label={choose} tabIndex={-1} onClick={() => setOpen(true)} />
      </div>
      {note}
      {isOpen && input.current && (
        <Popover modal anchor={input.current} label={choose} class="time-picker" onClose={() => setOpen(false)}>
          {kind.picker(value, pick)}
        </Popover>
      )}
    </div>
  );
}

const digits = (local: string) => formatDigits(wall(local), { timeZone: "UTC" });
const clock = (time: string) => formatDate(wall(`2000-01-01T${time}:00`), { timeStyle: "short", timeZone: "UTC" });
const HALF_HOURS = Array.from({ length: 48 }, (_, n) => fromWall(n * 30 * MINUTE).slice(11, 16));

const DAYS: Kind = {
  write: digits,
  read: (text) => parseDay(text),
  step: (day, direction) => fromWall(wall(day) + direction * DAY).slice(0, 10),
  picker: (day, pick) => <MiniMonth day={day} onDay={pick} />,
};

const OPTIONAL_DAYS: Kind = {
  write: (day) => day && DAYS.write(day),
  read: (text) => text.trim() && DAYS.read(text),
  step: (day, direction) => (day ? DAYS.step(day, direction) : today()),
  picker: (day, pick) => DAYS.picker(day || today(), pick),
};

const CLOCKS: Kind = {
  write: clock,
  read: parseClock,
  step: (time, direction) => fromWall(wall(`${today()}T${time}:00`) + direction * 15 * MINUTE).slice(11, 16),
  isClock: true,
  picker: (time, pick) => (
    <div class="half-hours">
      {HALF_HOURS.map((each) => (
        <button type="button" key={each} class={classes(each === time && "is-chosen")} autofocus={each === time} onClick={() => pick(each)}>
          {clock(each)}
        </button>
      ))}
    </div>
  ),
};

const LOCAL_TIMES: Kind = {
  write: (local) => `${digits(local.slice(0, 10))} ${clock(local.slice(11, 16))}`,
  read: parseLocal,
  step: (local, direction) => fromWall(wall(local) + direction * 15 * MINUTE),
  picker: (local, pick) => <MiniMonth day={local.slice(0, 10)} onDay={(day) => pick(day + local.slice(10))} />,
};

/** Its value is a day, such as "2027-03-28". */
export const DayField = (props: FieldProps) => <TypedField kind={DAYS} {...props} />;

/** Its value is a day, or empty. */
export const OptionalDayField = (props: FieldProps) => <TypedField kind={OPTIONAL_DAYS} {...props} />;

/** Its value is a time of day, such as "19:30". */
export const ClockField = (props: FieldProps) => <TypedField kind={CLOCKS} {...props} />;

/** Its value is a local time in the user's zone: see `toLocal` and `toInstant`. */
export const LocalTimeField = (props: FieldProps) => <TypedField kind={LOCAL_TIMES} hint={zoneText(userZone())} {...props} />;
