// A Lucide icon.

import type { IconNode } from "lucide";
import { h } from "preact";

/** Joins the class names that apply. */
export function classes(...names: (string | false | null | undefined)[]): string {
  return names.filter(Boolean).join(" ");
}

/** Without `label`, the icon is decoration that screen readers skip. */
export function Icon(props: { icon: IconNode; size?: number; label?: string; class?: string }) {
  const { icon, size = 18, label } = props;
  const naming = label ? ({ role: "img", "aria-label": label } as const) : { "aria-hidden": true };
  return (
    <svg class={classes("icon", props.class)} width={size} height={size} viewBox="0 0 24 24" {...naming}>
      {label && <title>{label}</title>}
      {icon.map(([tag, attributes]) => h(tag, attributes))}
    </svg>
  );
}
