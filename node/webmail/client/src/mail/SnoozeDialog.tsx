// The dialog that asks when snoozed mail returns.

import { useState } from "preact/hooks";
import { dayAt, formatDate, t, toInstant, toLocal, today, weekdayOf } from "../core";
import { Button, Dialog, LocalTimeField, showDialog } from "../ui";

const MORNING_HOUR = 8;
/** "Later today" is so many hours after the present one, and not after the last hour. */
const LATER_HOURS = 3;
const LAST_HOUR = 21;
const MONDAY = 1;
const SATURDAY = 6;

/** A time, or the wish to end a snooze. */
type Answer = Date | "now";

export const returnText = (time: Date): string => formatDate(time, { weekday: "short", month: "short", day: "numeric", hour: "numeric", minute: "2-digit" });

function offers(now: Date): { label: string; time: Date }[] {
  const later = Number(toLocal(now.getTime()).slice(11, 13)) + LATER_HOURS;
  const weekday = weekdayOf(today(now.getTime()));
  const inDays = (label: string, days: number) => ({ label, time: dayAt(now, days, MORNING_HOUR) });
  return [
    ...(later <= LAST_HOUR ? [{ label: t("Later today"), time: dayAt(now, 0, later) }] : []),
    inDays(t("Tomorrow"), 1),
    ...(weekday >= MONDAY && SATURDAY - weekday > 1 ? [inDays(t("This weekend"), SATURDAY - weekday)] : []),
    inDays(t("Next week"), weekday === 0 ? 8 : MONDAY + 7 - weekday),
  ];
}

function SnoozeDialog({ isSnoozed, close }: { isSnoozed: boolean; close: (answer?: Answer) => void }) {
  const [now] = useState(() => new Date());
  const [value, setValue] = useState(() => toLocal(dayAt(now, 1, MORNING_HOUR).getTime()));
  const [error, setError] = useState<string>();
  const submit = () => {
    const instant = toInstant(value);
    if (instant > Date.now()) close(new Date(instant));
    else setError(t("Choose a time in the future."));
  };
  const footer = (
    <>
      <Button onClick={() => close()}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary">{t("Snooze")}</Button>
    </>
  );
  return (
    <Dialog title={t("Snooze until")} size="small" onClose={() => close()} onSubmit={submit} footer={footer}>
      <div class="snooze-offers">
        {offers(now).map(({ label, time }, at) => (
          <Button key={label} autofocus={at === 0} onClick={() => close(time)}>
            {label} <span class="muted">{returnText(time)}</span>
          </Button>
        ))}
        {isSnoozed && <Button onClick={() => close("now")}>{t("Return to the inbox now")}</Button>}
      </div>
      <LocalTimeField label={t("Date and time")} value={value} onValue={setValue} error={error} />
    </Dialog>
  );
}

export function askReturnTime(isSnoozed: boolean): Promise<Answer | undefined> {
  return showDialog<Answer>((close) => <SnoozeDialog isSnoozed={isSnoozed} close={close} />);
}
