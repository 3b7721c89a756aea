// Shows the invitation, cancellation, answer or calendar file in a message, beside the user's day.

import { CalendarDays, CalendarPlus, Trash2, TriangleAlert } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { CAPABILITY, type Id, accountsWith, isolate, plural, t } from "../core";
import { Badge, Banner, Button, Failure, Icon, Skeleton, toast, toastError } from "../ui";
import { deleteEntry } from "./actions";
import { defaultCalendar } from "./calendars";
import { type Entry, answerOf } from "./entries";
import { AnswerButtons, Facts } from "./Facts";
import { datesText, dayText, timeOnDay, titleOf } from "./format";
import { type Comparison, compareWithCalendar, parseEvents } from "./invitation-data";
import { ownCopy } from "./itip";
import { emailOf, nameOf, participantsOf, personOf } from "./people";
import { placeHref } from "./place";
import { overlaps, spanOf } from "./time";
import type { Answer, EventData } from "./types";
import { useLoaded } from "./use-loaded";
import { createEvent, writeAnswer } from "./writes";

/** Events of one file that are shown. Each costs some requests. */
const SHOWN_EVENTS = 3;

interface Props {
  sent: EventData;
  from: string;
  comparison: Comparison;
}

type Notice = [tone: "info" | "good" | "warn" | "bad", text: string];

const isFromOrganizer = (sent: EventData) => !["reply", "counter", "refresh", "declinecounter"].includes(sent.method ?? "");

function replyNotice({ sent, from, comparison: { stored } }: Props): Notice {
  const sender = participantsOf(sent).find(({ calendarAddress }) => emailOf(calendarAddress) === emailOf(from));
  if (!sender) return ["warn", t("This message has no answer of its sender, and did not change your calendar.")];
  const values = { name: isolate(nameOf(personOf(sender))) };
  if (sent.method === "counter") return ["info", t("{name} proposes this time. Your calendar was not changed.", values)];
  const known = stored && participantsOf(stored.event).find(({ calendarAddress }) => emailOf(calendarAddress) === emailOf(from));
  const status = sender.participationStatus;
  const differs = known && known.participationStatus !== status ? ` ${t("Your calendar has another answer.")}` : "";
  if (status === "accepted") return ["good", t("{name} accepted.", values) + differs];
  if (status === "declined") return ["bad", t("{name} declined.", values) + differs];
  if (status === "tentative") return ["info", t("{name} may come.", values) + differs];
  return ["info", t("{name} has not decided.", values) + differs];
}

function noticeOf(props: Props): Notice | undefined {
  const { sent, from, comparison } = props;
  if (!isFromOrganizer(sent)) return replyNotice(props);
  switch (comparison.standing) {
    case "cancelled":
      return ["bad", t("This event was cancelled.")];
    case "outdated":
      return ["info", t("This message is out of date. The event has changed since.")];
    case "foreign":
      return ["warn", t("Your calendar has this event from another organizer. This message cannot change it.")];
    case "unapplied":
      return sent.method === "cancel"
        ? ["warn", t("This message cancels the event, but could not be verified. Your calendar still has it.")]
        : ["warn", t("This message changes the event, but could not be verified. Your calendar keeps the earlier version.")];
    case "current":
      return sent.sequence ? ["info", t("This event was updated. Your calendar has this version.")] : undefined;
    case "absent":
      return sent.method === "request" && emailOf(sent.organizerCalendarAddress) !== emailOf(from)
        ? ["warn", t("The sender is not the organizer. Your answer goes to the organizer.")]
        : undefined;
  }
}

function DayBeside({ comparison: { shown, day, others, later } }: Props) {
  const span = spanOf(shown);
  const clashes = (entry: Entry) => overlaps(entry, span) && entry.event.freeBusyStatus !== "free";
  const conflicts = others.filter(clashes).length;
  const isClear = later?.length === 0;
  const row = (entry: Entry) => (
    <li key={entry.key} class={clashes(entry) ? "is-conflict" : undefined}>
      <span class="muted">{timeOnDay(entry, day)}</span>
      <bdi class="truncate">{titleOf(entry)}</bdi>
      {clashes(entry) && <Icon icon={TriangleAlert} size={14} label={t("Conflict")} />}
    </li>
  );
  return (
    <div class="invitation-day">
      <div class="row">
        <a href={placeHref("day", day)} title={t("Show in the calendar")}>{dayText(day, { weekday: "long", month: "long", day: "numeric" })}</a>
        <span class="push">
          {conflicts > 0 && <Badge tone="warn">{plural(conflicts, "{count} conflict", "{count} conflicts")}</Badge>}
          {conflicts === 0 && (isClear ? <Badge tone="good">{t("No conflicts")}</Badge> : <Badge>{t("Free on this day")}</Badge>)}
        </span>
      </div>
      <ul aria-label={t("Your events on that day")}>
        {others.filter(({ start }) => start <= span.start).map(row)}
        <li class="is-invitation">
          <span>{timeOnDay({ ...span, event: shown }, day)}</span>
          <bdi class="truncate">{shown.title || t("(No title)")}</bdi>
        </li>
        {others.filter(({ start }) => start > span.start).map(row)}
      </ul>
      {later && !isClear && <Banner tone="warn" class="invitation-later">{t("Later conflicts: {dates}", { dates: datesText(later) })}</Banner>}
    </div>
  );
}

function Actions({ sent, comparison: { own, standing, stored } }: Props) {
  const calendar = defaultCalendar(own);
  if (stored && standing === "cancelled") {
    return <Button icon={Trash2} onClick={() => void deleteEntry(stored)}>{t("Remove from the calendar")}</Button>;
  }
  if (stored) {
    const answer = answerOf(stored);
    if (!answer) return <p class="muted">{t("This event is in your calendar.")}</p>;
    return <AnswerButtons answer={answer} onAnswer={(chosen) => writeAnswer(stored.calendar.owner, stored.event, chosen)} />;
  }
  if (standing !== "absent" || !calendar) return null;
  const { owner } = calendar;
  const add = (answer?: Answer) =>
    createEvent(owner, { ...ownCopy(sent, owner, answer), calendarIds: { [calendar.id]: true } }, answer !== undefined);
  const addQuietly = () => void add().then(() => toast(t("Event saved")), toastError);
  const organizer = emailOf(sent.organizerCalendarAddress);
  return (
    <>
      {sent.method === "request" && organizer && !owner.emails.includes(organizer) && <AnswerButtons onAnswer={add} />}
      <Button icon={CalendarPlus} onClick={addQuietly}>{t("Add to the calendar")}</Button>
    </>
  );
}

function Card({ sent, from }: Omit<Props, "comparison">) {
  const { value: comparison, error, reload } = useLoaded(sent.uid, (signal) => compareWithCalendar(sent, signal));
  if (comparison === null) return null;
  if (!comparison) return error === undefined ? <Skeleton rows={2} /> : <Failure error={error} onRetry={reload} />;
  const props = { sent, from, comparison };
  const [tone, text] = noticeOf(props) ?? [];
  const shown = sent.method === "counter" && sent.start ? sent : comparison.shown;
  const isLive = isFromOrganizer(sent) && !["cancelled", "foreign"].includes(comparison.standing);
  return (
    <div class="invitation-card">
      <div class="invitation-event">
        <h3><Icon icon={CalendarDays} /><bdi>{shown.title || t("(No title)")}</bdi></h3>
        {text && <Banner tone={tone}>{text}</Banner>}
        <Facts event={shown} series={comparison.stored?.event ?? shown} />
        {isFromOrganizer(sent) && <div class="row event-wrap"><Actions {...props} /></div>}
      </div>
      {isLive && <DayBeside {...props} />}
    </div>
  );
}

export function Invitation({ accountId, blobId, from }: { accountId: Id; blobId: Id; from: string }) {
  const [parsed, setParsed] = useState<{ blobId: Id; events: EventData[] }>();
  const hasCalendars = accountsWith(CAPABILITY.calendars).some(({ isPersonal }) => isPersonal);
  useEffect(() => {
    if (!hasCalendars) return undefined;
    const controller = new AbortController();
    // A part that cannot be read remains an attachment.
    parseEvents(accountId, blobId, controller.signal).then((events) => setParsed({ blobId, events }), () => undefined);
    return () => controller.abort();
  }, [accountId, blobId, hasCalendars]);
  const events = parsed?.blobId === blobId ? parsed.events : [];
  if (events.length === 0) return null;
  return (
    <div class="invitation" role="group" aria-label={t("Invitation")}>
      {events.slice(0, SHOWN_EVENTS).map((sent) => <Card key={`${blobId}/${sent.uid}`} sent={sent} from={from} />)}
      {events.length > SHOWN_EVENTS && (
        <p class="muted small">{t("This file has {count} events. My account can import all of them.", { count: events.length })}</p>
      )}
    </div>
  );
}
