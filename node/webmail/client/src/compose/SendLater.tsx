// The menu beside Send, which offers times for sending later.

import { CalendarClock, Clock } from "lucide";
import { useState } from "preact/hooks";
import { formatDate, limits, t, toInstant, toLocal } from "../core";
import { Button, Dialog, LocalTimeField, Menu, type MenuItem, showDialog } from "../ui";
import { suggestedTimes } from "./later";

const DAY_SECONDS = 86_400;

function TimeDialog({ close }: { close: (time?: Date) => void }) {
  const [value, setValue] = useState(() => toLocal(suggestedTimes(new Date()).morning.getTime()));
  const [error, setError] = useState<string>();
  const submit = () => {
    const time = new Date(toInstant(value));
    const seconds = (time.getTime() - Date.now()) / 1000;
    const days = Math.floor(limits().maxDelayedSend / DAY_SECONDS);
    if (!(seconds > 0)) setError(t("Choose a time in the future."));
    else if (seconds > limits().maxDelayedSend) setError(t("A message can wait for at most {days} days.", { days: String(days) }));
    else close(time);
  };
  const footer = (
    <>
      <Button onClick={() => close()}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary">
        {t("Schedule|sending")}
      </Button>
    </>
  );
  return (
    <Dialog title={t("Send later")} size="small" onClose={() => close()} onSubmit={submit} footer={footer}>
      <LocalTimeField label={t("Date and time")} value={value} onValue={setValue} error={error} />
    </Dialog>
  );
}

export function SendLater({ onTime }: { onTime: (time: Date) => void }) {
  const choose = async () => {
    const time = await showDialog<Date>((close) => <TimeDialog close={close} />);
    if (time) onTime(time);
  };
  const items = (): MenuItem[] => {
    const { morning, afternoon, monday } = suggestedTimes(new Date());
    const item = (label: string, time: Date) => {
      const hint = formatDate(time, { month: "short", day: "numeric", hour: "numeric", minute: "2-digit" });
      return { label, hint, run: () => onTime(time) };
    };
    return [
      { heading: t("Send later") },
      item(t("Tomorrow morning"), morning),
      item(t("Tomorrow afternoon"), afternoon),
      monday > afternoon && item(t("Monday morning"), monday),
      "separator",
      { label: t("Choose date and time"), icon: CalendarClock, run: () => void choose() },
    ];
  };
  return <Menu label={t("Send later")} icon={Clock} items={items} />;
}
