// Shows the invitation, cancellation, answer or calendar file in a message, beside the user's day.

import { CalendarCheck, CalendarDays, CalendarPlus, Trash2, TriangleAlert, Users } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { CAPABILITY, type Id, accountsWith, isolate, plural, t } from "../core";
import { Badge, Banner, Button, Failure, Icon, Skeleton, toast, toastError } from "../ui";
import { deleteEntry } from "./actions";
import { defaultCalendar } from "./calendars";
import { defaultAlerts } from "./default-reminders";
import { isSame } from "./draft";
import { type Entry, answerOf } from "./entries";
import { AnswerButtons, Fact, Facts, type Mail } from "./Facts";
import { datesText, dayText, timeOnDay, titleOf } from "./format";
import { type Comparison, type Parsed, compareWithCalendar, parseEvents } from "./invitation-data";
import { answererOf, invitationAlerts, ownCopy } from "./itip";
import type { MailFiles } from "./Links";
import { emailOf, inviteeOf, isOptional, nameOf, participantsOf, personOf } from "./people";
import { placeHref } from "./place";
import { overlaps, spanOf } from "./time";
import type { Answer, EventData } from "./types";
import { useLoaded } from "./use-loaded";
import { applyMessage, createEvent, writeAnswer } from "./writes";

/** Events of one file that are shown. Each costs some requests. */
const SHOWN_EVENTS = 3;

interface Props {
  sent: EventData;
  from: string;
  /** The file with the message, if that is about this event alone. */
  blobId?: Id;
  comparison: Comparison;
}

type Notice = [tone: "info" | "good" | "warn" | "bad", text: string];

const isFromOrganizer = (sent: EventData) => !["reply", "counter", "refresh", "declinecounter"].includes(sent.method ?? "");

const participantAt = (event: EventData, address?: string) =>
  participantsOf(event).find(({ calendarAddress }) => emailOf(calendarAddress) === emailOf(address));

const isAtProposedTime = ({ sent, comparison: { stored } }: Props) => stored !== undefined && isSame(spanOf(sent), spanOf(stored.event));

function replyNotice(props: Props): Notice {
  const { sent, from, comparison: { stored } } = props;
  const sender = answererOf(sent, from);
  if (!sender) return ["warn", t("This message has no answer of its sender, and did not change your calendar.")];
  const values = { name: isolate(nameOf(personOf(sender))) };
  if (sent.method === "counter" && isAtProposedTime(props)) return ["good", t("The event is at the time that {name} proposed.", values)];
  if (sent.method === "counter") return ["info", t("{name} proposes this time. Your calendar was not changed.", values)];
  const known = stored && participantAt(stored.event, sender.calendarAddress);
  const status = sender.participationStatus;
  if (stored && !known) return ["warn", t("{name} has answered, but is not a guest of this event.", values)];
  if (known && known.participationStatus !== status && emailOf(sender.calendarAddress) !== emailOf(from)) {
    return ["warn", t("This message answers for {name}, but comes from another address.", values)];
  }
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

/** Returns the text of the button for what the server has not done by itself. */
function offerOf(props: Props): string | undefined {
  const { sent, from, comparison: { standing, stored } } = props;
  if (sent.method === "request" && standing === "unapplied") return t("Apply the change");
  if (sent.method === "cancel" && standing === "unapplied") return t("Apply the cancellation");
  const isOwn = stored?.calendar.owner.emails.includes(emailOf(stored.event.organizerCalendarAddress));
  if (!stored || !isOwn || standing === "cancelled") return undefined;
  if (sent.method === "counter") return isAtProposedTime(props) || stored.event.recurrenceRule ? undefined : t("Move to this time");
  const guest = sent.method === "reply" ? answererOf(sent, from) : undefined;
  if (!guest) return undefined;
  const known = participantAt(stored.event, guest.calendarAddress);
  if (!known) return t("Add as a guest");
  return known.participationStatus === guest.participationStatus ? undefined : t("Record this answer");
}

function Offer(props: Props) {
  const { sent, from, blobId, comparison } = props;
  const [isBusy, setBusy] = useState(false);
  const owner = comparison.own[0]?.owner;
  const text = offerOf(props);
  if (!text || !owner || !blobId) return null;
  const apply = async () => {
    setBusy(true);
    const guest = sent.method === "reply" ? emailOf(answererOf(sent, from)?.calendarAddress) : undefined;
    const outcome = await applyMessage(owner, blobId, guest).finally(() => setBusy(false));
    if (outcome === "refused") throw new Error(t("This message cannot be applied to your calendar."));
    if (outcome === "outdated") toast(t("This message is out of date. The event has changed since."));
    else toast(sent.method === "counter" ? t("Saved, and sent to the guests") : t("Event saved"));
  };
  return <div class="row"><Button icon={CalendarCheck} busy={isBusy} onClick={() => void apply().catch(toastError)}>{text}</Button></div>;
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
  const alerts = sent.method === "request" && { alerts: invitationAlerts(sent, defaultAlerts(own, calendar, sent.showWithoutTime === true)) };
  const add = (answer?: Answer) =>
    createEvent(owner, { ...ownCopy(sent, owner, answer), ...alerts, calendarIds: { [calendar.id]: true } }, answer !== undefined);
  const addQuietly = () => void add().then(() => toast(t("Event saved")), toastError);
  const organizer = emailOf(sent.organizerCalendarAddress);
  return (
    <>
      {sent.method === "request" && organizer && !owner.emails.includes(organizer) && <AnswerButtons onAnswer={add} />}
      <Button icon={CalendarPlus} onClick={addQuietly}>{t("Add to the calendar")}</Button>
    </>
  );
}

/** An answer need not repeat what the user has written. */
const briefly = (event: EventData): EventData => ({ ...event, description: null, htmlDescription: null, links: null });

function Card({ sent, from, blobId, mail }: Omit<Props, "comparison"> & { mail: Mail }) {
  const { value: comparison, error, reload } = useLoaded(sent.uid, (signal) => compareWithCalendar(sent, signal));
  if (comparison === null) return null;
  if (!comparison) return error === undefined ? <Skeleton rows={2} /> : <Failure error={error} onRetry={reload} />;
  const props = { sent, from, blobId, comparison };
  const [tone, text] = noticeOf(props) ?? [];
  const shown = sent.method === "counter" && sent.start ? sent : comparison.shown;
  const [, invitee] = inviteeOf(shown, comparison.own[0]?.owner.emails ?? []) ?? [];
  const isLive = isFromOrganizer(sent) && !["cancelled", "foreign"].includes(comparison.standing);
  return (
    <div class="invitation-card">
      <div class="invitation-event">
        <h3><Icon icon={CalendarDays} /><bdi>{shown.title || t("(No title)")}</bdi></h3>
        {text && <Banner tone={tone}>{text}</Banner>}
        <Offer {...props} />
        <Facts event={isFromOrganizer(sent) ? shown : briefly(shown)} series={comparison.stored?.event ?? shown} mail={mail}>
          {isOptional(invitee) && <Fact icon={Users} label={t("Guests")}>{t("Your attendance is optional.")}</Fact>}
        </Facts>
        {isFromOrganizer(sent) && <div class="row event-wrap"><Actions {...props} /></div>}
      </div>
      {isLive && <DayBeside {...props} />}
    </div>
  );
}

interface Message {
  attachments: MailFiles["parts"];
  bodyValues: Record<string, { value: string }>;
}

export function Invitation({ accountId, blobId, from, message }: { accountId: Id; blobId: Id; from: string; message: Message }) {
  const [parsed, setParsed] = useState<{ partId: Id; file: Parsed }>();
  const hasCalendars = accountsWith(CAPABILITY.calendars).some(({ isPersonal }) => isPersonal);
  useEffect(() => {
    if (!hasCalendars) return undefined;
    const controller = new AbortController();
    // A part that cannot be read remains an attachment.
    parseEvents(accountId, blobId, controller.signal).then((file) => setParsed({ partId: blobId, file }), () => undefined);
    return () => controller.abort();
  }, [accountId, blobId, hasCalendars]);
  const events = parsed?.partId === blobId ? parsed.file.events : [];
  const ownBlobId = events.length === 1 ? parsed?.file.blobId : undefined;
  if (events.length === 0) return null;
  const mail = { accountId, parts: message.attachments, texts: Object.values(message.bodyValues).map(({ value }) => value) };
  return (
    <div class="invitation" role="group" aria-label={t("Invitation")}>
      {events.slice(0, SHOWN_EVENTS).map((sent) => <Card key={`${blobId}/${sent.uid}`} sent={sent} from={from} blobId={ownBlobId} mail={mail} />)}
      {events.length > SHOWN_EVENTS && (
        <p class="muted small">{t("This file has {count} events. My account can import all of them.", { count: events.length })}</p>
      )}
    </div>
  );
}
