// The parts that an event's details and an invitation share: its facts, and the buttons that answer it.

import { Check, CircleHelp, Clock, Contact, type IconNode, Link as LinkIcon, MapPin, MessageSquare, Paperclip, Projector, Repeat, Tag, Text, User, Video, X } from "lucide";
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { t } from "../core";
import { PlainText } from "../safe";
import { Button, Icon, toastError } from "../ui";
import { descriptionOf } from "./description";
import { placeOf } from "./location";
import { ownZoneText, placeText, ruleText, whenText } from "./format";
import { EventLink, type MailFiles, isFile } from "./Links";
import { organizerOf } from "./people";
import type { Answer, EventData, Link } from "./types";

export function Fact({ icon, label, children }: { icon: IconNode; label: string; children: ComponentChildren }) {
  return (
    <div class="event-fact">
      <dt><Icon icon={icon} size={16} label={label} /></dt>
      <dd>{children}</dd>
    </div>
  );
}

export type Mail = MailFiles & { texts: string[] };

/** A longer description is folded in a message. */
const SHORT_TEXT = 300;

interface Props {
  event: EventData;
  series: EventData;
  /** The message in which the event is shown. */
  mail?: Mail;
  /** Further facts. */
  children?: ComponentChildren;
}

function Description({ event, mail }: Pick<Props, "event" | "mail">) {
  const text = useMemo(() => descriptionOf(event).trim(), [event.description, event.descriptionContentType, event.htmlDescription]);
  const bare = (one: string) => one.replace(/\s/g, "");
  // The message often has the same text.
  if (!text || mail?.texts.some((own) => bare(own).includes(bare(text)))) return null;
  const shown = <PlainText text={text} />;
  return (
    <Fact icon={Text} label={t("Description")}>
      {mail && text.length > SHORT_TEXT ? <details><summary>{t("Description")}</summary>{shown}</details> : shown}
    </Fact>
  );
}

/** Returns the places besides the main one, and the coordinates of those without a name. */
function otherPlaces(event: EventData): string[] {
  const [main, name] = placeOf(event);
  const others = Object.entries(event.locations ?? {}).filter(([id]) => id !== main);
  return others.flatMap(([, one]) => one.name ?? (name ? [] : (one.coordinates ?? []))).filter((other) => other !== name);
}

/** Lists what an event says about itself. */
export function Facts({ event, series, mail, children }: Props) {
  const rule = ruleText(series);
  const elsewhere = ownZoneText(event);
  const place = [placeText(event), ...otherPlaces(event)].filter(Boolean).join("\n");
  const calls = Object.values(event.virtualLocations ?? {}).flatMap(({ uri, name }) => (uri ? [{ href: uri, title: name }] : []));
  const links = Object.values(event.links ?? {}).filter(({ href }) => calls.every((call) => call.href !== href));
  const texts = (icon: IconNode, label: string, text?: string | null) => text && <Fact icon={icon} label={label}><PlainText text={text} /></Fact>;
  const listed = (icon: IconNode, label: string, all: Link[]) => {
    const distinct = [...new Map(all.map((link) => [link.href, link])).values()];
    return all.length > 0 && <Fact icon={icon} label={label}><ul>{distinct.map((link) => <EventLink link={link} event={event} mail={mail} />)}</ul></Fact>;
  };
  const organizer = organizerOf(event);
  return (
    <dl class="event-facts">
      <Fact icon={Clock} label={t("When")}>
        {whenText(event)}
        {event.status === "tentative" && <div class="muted small">{t("Not confirmed yet")}</div>}
        {elsewhere && <div class="muted small">{elsewhere}</div>}
      </Fact>
      {rule && <Fact icon={Repeat} label={t("Repeat")}>{rule}</Fact>}
      {texts(MapPin, t("Place"), place)}
      {listed(Video, t("Online meeting"), calls)}
      {organizer && (
        <Fact icon={User} label={t("Organizer")}>
          {organizer.name && <><bdi>{organizer.name}</bdi>{" "}</>}
          <bdi class={organizer.name ? "muted" : undefined}>{organizer.email}</bdi>
        </Fact>
      )}
      <Description event={event} mail={mail} />
      {listed(LinkIcon, t("Links"), links.filter((link) => !isFile(link)))}
      {listed(Paperclip, t("Attachments"), links.filter(isFile))}
      {texts(MessageSquare, t("Comment"), event.comment)}
      {texts(Contact, t("Contact"), event.contact)}
      {texts(Projector, t("Equipment"), event.resources)}
      {texts(Tag, t("Categories"), Object.keys(event.keywords ?? {}).join(", "))}
      {children}
    </dl>
  );
}

export const ANSWER_ICONS = { accepted: Check, tentative: CircleHelp, declined: X };

export function AnswerButtons({ answer, onAnswer }: { answer?: string; onAnswer: (answer: Answer) => Promise<unknown> }) {
  const [sending, setSending] = useState<Answer>();
  const send = async (chosen: Answer) => {
    if (sending) return;
    setSending(chosen);
    await onAnswer(chosen).catch((error: unknown) => toastError(error, t("Your answer was not sent")));
    setSending(undefined);
  };
  const choices = [["accepted", t("Accept")], ["tentative", t("Maybe")], ["declined", t("Decline")]] as const;
  return (
    <div class="event-answers" role="group" aria-label={t("Your answer")}>
      {choices.map(([value, label]) => (
        <Button
          key={value}
          icon={ANSWER_ICONS[value]}
          variant={answer === value ? "primary" : undefined}
          aria-pressed={answer === value}
          busy={sending === value}
          onClick={() => void send(value)}
        >
          {label}
        </Button>
      ))}
    </div>
  );
}
