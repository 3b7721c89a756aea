// The settings for dates and times, and the notice that the browser is in another zone.

import { Globe } from "lucide";
import { useState } from "preact/hooks";
import { browserZone, chosenClock, chosenDateOrder, chosenWeekStart, chosenZone, formatDate, formatDigits, isRegionalClock12, offsetAt } from "../core";
import { type DateOrder, regionalDateOrder, regionalWeekStart, stored, t, today, userZone, wall, zoneNames, zoneText } from "../core";
import { Banner, Button, Select, SettingsSection } from "../ui";

/** The pair of zones for which the user has closed the notice in this browser. */
const ACCEPTED_KEY = "zones";

export function FormatSettings() {
  const automatic = (example: string) => ({ value: "auto" as const, label: t("Automatic ({example})", { example }) });
  const clock = (is12: boolean) => formatDate(wall("2023-01-01T19:30:00"), { timeStyle: "short", timeZone: "UTC", hourCycle: is12 ? "h12" : "h23" });
  const date = (order: DateOrder) => formatDigits(wall(`${today().slice(0, 4)}-12-31`), { timeZone: "UTC" }, order);
  const weekday = (day: number) => formatDate(wall(`2023-01-0${day + 1}`), { weekday: "long", timeZone: "UTC" });
  return (
    <SettingsSection title={t("Date and time")} text={t("“Automatic” follows the region and the time zone of the browser.")}>
      <Select
        label={t("Time zone")}
        value={chosenZone.value}
        onValue={(zone) => (chosenZone.value = zone)}
        options={[{ ...automatic(zoneText(browserZone())), value: "" }, ...zoneNames(chosenZone.value || browserZone()).sort().map((value) => ({ value, label: zoneText(value) }))]}
      />
      <Select
        label={t("Clock")}
        value={chosenClock.value}
        onValue={(value) => (chosenClock.value = value)}
        options={[automatic(clock(isRegionalClock12())), ...(["24", "12"] as const).map((value) => ({ value, label: clock(value === "12") }))]}
      />
      <Select
        label={t("Order of dates")}
        value={chosenDateOrder.value}
        onValue={(value) => (chosenDateOrder.value = value)}
        options={[automatic(date(regionalDateOrder())), ...(["dmy", "mdy", "ymd"] as const).map((value) => ({ value, label: date(value) }))]}
      />
      <Select
        label={t("First day of the week")}
        value={chosenWeekStart.value}
        onValue={(value) => (chosenWeekStart.value = value)}
        options={[automatic(weekday(regionalWeekStart())), ...([1, 6, 0] as const).map((value) => ({ value, label: weekday(value) }))]}
      />
    </SettingsSection>
  );
}

export function ZoneNotice() {
  const [accepted, setAccepted] = useState(() => stored.get(ACCEPTED_KEY));
  const pair = `${userZone()} ${browserZone()}`;
  if (accepted === pair || offsetAt(Date.now()) === offsetAt(Date.now(), browserZone())) return null;
  const keep = () => {
    stored.set(ACCEPTED_KEY, pair);
    setAccepted(pair);
  };
  const actions = (
    <>
      <Button small onClick={() => (chosenZone.value = "")}>{t("Follow this device")}</Button>
      <Button small onClick={keep}>{t("Keep the time zone")}</Button>
    </>
  );
  return (
    <Banner icon={Globe} actions={actions}>
      {t("Times are shown for {zone}. This device is set to {other}.", { zone: zoneText(userZone()), other: zoneText(browserZone()) })}
    </Banner>
  );
}
