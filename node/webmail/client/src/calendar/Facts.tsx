// The parts that an event's details and an invitation share: its facts, and the buttons that answer it.

import { Check, CircleHelp, Clock, type IconNode, MapPin, Repeat, User, Video, X } from "lucide";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { t } from "../core";
import { PlainText } from "../safe";
import { Button, Icon, toastError } from "../ui";
import { ownZoneText, placeText, ruleText, whenText } from "./format";
import { organizerOf } from "./people";
import type { Answer, EventData } from "./types";

export function Fact({ icon, label, children }: { icon: IconNode; label: string; children: ComponentChildren }) {
  return (
    <div class="event-fact">
      <dt><Icon icon={icon} size={16} label={label} /></dt>
      <dd>{children}</dd>
    </div>
  );
}

/** Lists when and where an event takes place, and who organizes it. `children` are further facts. */
export function Facts({ event, series, children }: { event: EventData; series: EventData; children?: ComponentChildren }) {
  const rule = ruleText(series);
  const elsewhere = ownZoneText(event);
  const place = placeText(event);
  const [call] = Object.values(event.virtualLocations ?? {});
  const organizer = organizerOf(event);
  return (
    <dl class="event-facts">
      <Fact icon={Clock} label={t("When")}>
        {whenText(event)}
        {elsewhere && <div class="muted small">{elsewhere}</div>}
      </Fact>
      {rule && <Fact icon={Repeat} label={t("Repeat")}>{rule}</Fact>}
      {place && <Fact icon={MapPin} label={t("Place")}><PlainText text={place} /></Fact>}
      {call?.uri && <Fact icon={Video} label={t("Online meeting")}><PlainText text={call.uri} /></Fact>}
      {organizer && (
        <Fact icon={User} label={t("Organizer")}>
          {organizer.name && <><bdi>{organizer.name}</bdi>{" "}</>}
          <bdi class={organizer.name ? "muted" : undefined}>{organizer.email}</bdi>
        </Fact>
      )}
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
