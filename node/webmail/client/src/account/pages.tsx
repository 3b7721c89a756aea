// The webmail as the host of the shared pages.

import { signal } from "@preact/signals";
import { useLayoutEffect, useState } from "preact/hooks";
import { absence, forwarding } from "../../../../console/src/assets/shared/absence.js";
import { type Account, type Filter, type Rule, setHost } from "../../../../console/src/assets/shared/host.js";
import { paused } from "../../../../console/src/assets/shared/paused.js";
import { editRule } from "../../../../console/src/assets/shared/rule_editor.js";
import { rulesCard, saveRules } from "../../../../console/src/assets/shared/rules.js";
import { senders } from "../../../../console/src/assets/shared/senders.js";
import { type Mailbox, addDays, formatDate, formatNumber, formatSize, language, start, t, toInstant, today } from "../core";
import { Failure, Skeleton, confirm, toast, toastError } from "../ui";
import { Mounted, badge, button, card, checkbox, dayField, field, table } from "./elements";
import { dialog, form } from "./forms";
import { type Sample, conditionsOf, folderNames } from "./from_message";
import { changeFilter, changeSenders, decidePaused, loadAccount, loadFilter, loadPaused, loadSenders } from "./requests";
import "./account.css";

export type PageName = "absence" | "rules" | "forwarding" | "senders" | "paused";

const reloads = signal(0);

async function attempt(work: () => unknown): Promise<void> {
  try {
    await work();
  } catch (error) {
    toastError(error);
  }
}

setHost({
  changeFilter: (_, change, filter) => changeFilter(change, filter),
  senders: loadSenders,
  changeSenders: (_, change) => changeSenders(change),
  paused: loadPaused,
  decidePaused: (_, decision) => decidePaused(decision),

  t,
  number: formatNumber,
  // The editor counts a megabyte as a million octets.
  size: (octets) => (octets < 1e5 ? formatSize(octets) : `${formatNumber(octets / 1e6)} MB`),
  date: (time) => formatDate(time, { dateStyle: "medium" }),
  dayOf: today,
  midnight: (day, days) => toInstant(addDays(day, days)),

  field,
  dayField,
  checkbox,
  button,
  badge,
  card,
  table,
  form,
  dialog,
  confirm: async ({ title, text, label, submit }) => (await confirm({ title, text, action: label, danger: true })) && attempt(submit),
  attempt,
  changed: (text) => toast(text),
  reloadPage: () => reloads.value++,
});

const load = (): Promise<[Account, Filter]> => Promise.all([loadAccount(), loadFilter()]);

async function build(name: PageName, mailboxes: () => readonly Mailbox[]): Promise<HTMLElement> {
  if (name === "senders") return senders(start.address);
  if (name === "paused") return paused(start.address, true);
  const [account, filter] = await load();
  if (name === "rules") return rulesCard(account, filter, () => Promise.resolve(folderNames(mailboxes())));
  return name === "absence" ? absence(account, filter) : forwarding(account, filter);
}

/** `mailboxes` returns those of the user's own account. */
export function SharedPage({ name, mailboxes }: { name: PageName; mailboxes: () => readonly Mailbox[] }) {
  const [shown, setShown] = useState<{ node?: HTMLElement; error?: unknown }>();
  useLayoutEffect(() => {
    let isCurrent = true;
    build(name, mailboxes).then((node) => isCurrent && setShown({ node }), (error: unknown) => isCurrent && setShown({ error }));
    return () => (isCurrent = false);
  }, [name, language.value, reloads.value]);
  if (!shown) return <Skeleton rows={3} />;
  return shown.node ? <Mounted node={shown.node} /> : <Failure error={shown.error} onRetry={() => reloads.value++} />;
}

/** Opens the editor for a rule that matches a message. The rule is added to those that the server has when it is saved. */
export function addRuleFrom(message: Sample, mailboxes: readonly Mailbox[]): void {
  const save = async (rule: Rule) => {
    const [account, filter] = await load();
    await saveRules(account, filter, [...filter.rules, rule], filter.rules.length);
  };
  editRule(undefined, { folders: folderNames(mailboxes), save, examples: conditionsOf(message, start.address) });
}
