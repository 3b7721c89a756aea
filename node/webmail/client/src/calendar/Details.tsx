// The popover that shows an event, with the answers of its guests and what the user can do with it.

import { Bell, CalendarDays, CircleDashed, Pencil, Trash2, Users, X } from "lucide";
import { useState } from "preact/hooks";
import { isolate, plural, t } from "../core";
import { Banner, Failure, Icon, IconButton, Popover, Segmented } from "../ui";
import { deleteEntry } from "./actions";
import { ownerNote } from "./calendars";
import { draftOf, reminderMinutes } from "./draft";
import { editEntry } from "./Editor";
import { type Entry, type Opened, answerOf, isOccurrence, mayWrite, openEntry } from "./entries";
import { ANSWER_ICONS, AnswerButtons, Fact, Facts } from "./Facts";
import { answerText, reminderText, titleOf } from "./format";
import { inviteesOf, isOptional, isRoom, nameOf, personOf } from "./people";
import type { EventData, Participant } from "./types";
import { useLoaded } from "./use-loaded";
import { writeAnswer } from "./writes";

const isUnreached = (guest: Participant) => /^[35]/.test(guest.scheduleStatus?.[0] ?? "");

function Guest({ guest }: { guest: Participant }) {
  const status = guest.participationStatus;
  const [answer = "open", icon = CircleDashed] = Object.entries(ANSWER_ICONS).find(([name]) => name === status) ?? [];
  const person = personOf(guest);
  return (
    <li class={`event-guest is-${answer}`}>
      <Icon icon={icon} size={14} />
      <bdi class="truncate" title={person.email}>{nameOf(person)}</bdi>
      {isOptional(guest) && <span class="muted small">{t("Optional")} ·</span>}
      <span class="muted small">{isUnreached(guest) ? t("Not delivered") : answerText(status)}</span>
    </li>
  );
}

function Notices({ event }: { event: EventData }) {
  const refusing = inviteesOf(event).filter((one) => isRoom(one) && one.participationStatus === "declined");
  if (event.status === "cancelled") return <Banner tone="bad">{t("This event was cancelled.")}</Banner>;
  return (
    <>
      {refusing.map(personOf).map((room) => (
        <Banner key={room.email} tone="warn">{t("{room} declined: it is not free at that time.", { room: isolate(nameOf(room)) })}</Banner>
      ))}
    </>
  );
}

function Answering({ opened }: { opened: Opened }) {
  const [scope, setScope] = useState("all");
  const event = scope === "all" ? opened.series : opened.event;
  const options = [{ value: "all", label: t("All events") }, { value: "this", label: t("This event") }];
  const differs = answerOf(opened) !== answerOf({ ...opened, event: opened.series });
  return (
    <div class="event-answering">
      {isOccurrence(opened) && <Segmented label={t("Answer for")} value={scope} options={options} onValue={setScope} />}
      <AnswerButtons answer={answerOf({ ...opened, event })} onAnswer={(answer) => writeAnswer(opened.calendar.owner, event, answer)} />
      {differs && scope === "all" && <p class="muted small">{t("For this event: {answer}", { answer: answerText(answerOf(opened)) })}</p>}
    </div>
  );
}

export function Details({ entry, anchor, onClose }: { entry: Entry; anchor: DOMRect; onClose: () => void }) {
  const { value: opened, error, isCurrent, reload } = useLoaded(entry.key, () => openEntry(entry));
  const { event, series } = opened ?? { event: entry.event, series: entry.event };
  const { calendar } = entry;
  const title = titleOf({ event, calendar });
  const guests = opened ? inviteesOf(event) : [];
  const { isAllDay, isPrivate } = draftOf(event);
  const reminders = new Set(Object.values(event.alerts ?? {}).flatMap((alert) => reminderMinutes({ alert }) ?? []));
  const closingFor = (action: (entry: Entry, opened?: Opened) => Promise<void>) => () => {
    onClose();
    void action(entry, opened);
  };
  return (
    <Popover anchor={anchor} label={title} onClose={onClose} class="event-details">
      <div class="event-body">
        <div class="event-heading" aria-busy={!isCurrent}>
          <span class="calendar-dot" style={{ "--color": calendar.color }} />
          <h2><bdi>{title}</bdi></h2>
          {mayWrite(entry) && !event.isShortened && <IconButton icon={Pencil} label={t("Edit")} onClick={closingFor(editEntry)} />}
          {mayWrite(entry) && <IconButton icon={Trash2} label={t("Delete")} onClick={closingFor(deleteEntry)} />}
          <IconButton icon={X} label={t("Close")} onClick={onClose} />
        </div>
        {error !== undefined && <Failure error={error} onRetry={reload} />}
        <Notices event={event} />
        {event.isShortened && <Banner tone="warn">{t("This event is too large to show in full or to edit here.")}</Banner>}
        <Facts event={event} series={series}>
          {guests.length > 0 && (
            <Fact icon={Users} label={plural(guests.length, "{count} guest", "{count} guests")}>
              <ul>{guests.map((guest) => <Guest key={guest.calendarAddress} guest={guest} />)}</ul>
            </Fact>
          )}
          {reminders.size > 0 && <Fact icon={Bell} label={t("Reminder")}>{[...reminders].map((minutes) => <div key={minutes}>{reminderText(minutes, isAllDay)}</div>)}</Fact>}
          <Fact icon={CalendarDays} label={t("Calendar")}>
            <bdi>{calendar.name}</bdi>
            {ownerNote(calendar) && <span class="muted"> · <bdi>{ownerNote(calendar)}</bdi></span>}
            {isPrivate && <span class="muted"> · {t("Private")}</span>}
          </Fact>
        </Facts>
        {opened && answerOf(opened) && mayWrite(opened) && event.status !== "cancelled" && <Answering opened={opened} />}
      </div>
    </Popover>
  );
}
