// Components that only show something: people, notices, and the states of empty, loading and failed views.

import { CircleAlert, CircleCheck, CloudOff, type IconNode, Info, TriangleAlert } from "lucide";
import type { ComponentChildren } from "preact";
import { errorText, t } from "../core";
import { Button } from "./button";
import { classes, Icon } from "./icon";
import { hueOf, initialsOf } from "./initials";

export type Tone = "info" | "good" | "warn" | "bad";

interface Container {
  class?: string;
  children?: ComponentChildren;
}

export function Avatar(props: { name?: string | null; email: string; size?: number; src?: string | null; class?: string }) {
  const { name, email, size = 32, src } = props;
  return (
    <span
      class={classes("avatar", props.class)}
      style={{ "--size": `${size}px`, "--hue": String(hueOf(email || (name ?? ""))) }}
      data-initials={src ? undefined : initialsOf(name, email)}
      aria-hidden="true"
    >
      {src && <img src={src} alt="" />}
    </span>
  );
}

export function Badge({ tone, children, title, ...rest }: Container & { tone?: Tone; title?: string }) {
  return <span class={classes("badge", tone && `tone-${tone}`, rest.class)} title={title}>{children}</span>;
}

export function Banner({ tone = "info", icon, actions, children, ...rest }: Container & { tone?: Tone; icon?: IconNode; actions?: ComponentChildren }) {
  const icons = { info: Info, good: CircleCheck, warn: TriangleAlert, bad: CircleAlert };
  return (
    <div class={classes("banner", `tone-${tone}`, rest.class)}>
      <Icon icon={icon ?? icons[tone]} size={16} />
      <div class="banner-content">
        <div class="banner-text">{children}</div>
        {actions && <div class="banner-actions no-print">{actions}</div>}
      </div>
    </div>
  );
}

export function Empty({ icon, title, text, children, ...rest }: Container & { icon: IconNode; title: string; text?: ComponentChildren }) {
  return (
    <div class={classes("empty-state", rest.class)}>
      <span class="empty-icon">
        <Icon icon={icon} size={28} />
      </span>
      <p class="empty-title">{title}</p>
      {text && <p class="muted">{text}</p>}
      {children && <div class="row">{children}</div>}
    </div>
  );
}

export function Failure({ error, onRetry }: { error: unknown; onRetry?: () => unknown }) {
  return (
    <div class="failure" role="alert">
      <Empty icon={CloudOff} title={t("This could not be shown")} text={errorText(error)}>
        {onRetry && <Button onClick={() => onRetry()}>{t("Try again")}</Button>}
      </Empty>
    </div>
  );
}

export function Spinner({ label }: { label?: string }) {
  return (
    <span class="spinner" role="status" aria-busy="true" aria-label={label ?? t("Loading…")}>
      <span class="spinner-ring" />
    </span>
  );
}

export function Skeleton({ rows = 6 }: { rows?: number }) {
  return (
    <div class="skeleton" role="status" aria-busy="true" aria-label={t("Loading…")}>
      {Array.from({ length: rows }, () => (
        <div />
      ))}
    </div>
  );
}

export function Progress({ value, max, label }: { value: number; max: number; label: string }) {
  return <progress class="progress" value={value} max={max || 1} aria-label={label} />;
}

export function SettingsSection({ title, text, children }: Container & { title: string; text?: ComponentChildren }) {
  return (
    <section class="settings-section" aria-label={title}>
      <div>
        <h2>{title}</h2>
        {text && <p class="muted small">{text}</p>}
      </div>
      <div class="stack">{children}</div>
    </section>
  );
}
