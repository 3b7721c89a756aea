// Says above the list that the out-of-office reply is on, and ends it.

import { signal } from "@preact/signals";
import { Plane } from "lucide";
import { CAPABILITY, type VacationResponse, call, checkSet, hasCapability, onPush, start, t } from "../core";
import { Banner, Button, toast, toastError } from "../ui";

const absence = signal<Pick<VacationResponse, "isEnabled" | "fromDate" | "toDate"> | undefined>(undefined);

let state: string | undefined;
let loading = Promise.resolve();

/** Loads the reply after the load before it, unless the page then has the state `wanted`. */
function load(wanted?: string): Promise<void> {
  return (loading = loading.then(async () => {
    if (wanted !== undefined && wanted === state) return;
    const args = { accountId: start.accountId, ids: null, properties: ["isEnabled", "fromDate", "toDate"] } as const;
    // The page does without it, and the next push tries again.
    const result = await call("VacationResponse/get", args).catch(() => undefined);
    state = result?.state;
    if (result) absence.value = result.list[0];
  }));
}

export function followAbsence(): void {
  if (!hasCapability(CAPABILITY.vacation)) return;
  void load();
  onPush("VacationResponse", (change) => change.accountId === start.accountId && load(change.state));
}

async function setEnabled(isEnabled: boolean): Promise<void> {
  checkSet(await call("VacationResponse/set", { accountId: start.accountId, update: { singleton: { isEnabled } } }, { idempotent: true }));
  await load();
}

function end(): void {
  const report = () => toast(t("The out-of-office reply is off"), { undo: () => setEnabled(true).catch(toastError) });
  setEnabled(false).then(report, toastError);
}

export function AbsenceNotice() {
  const { isEnabled, fromDate, toDate } = absence.value ?? {};
  const isPast = (time: string) => Date.parse(time) <= Date.now();
  if (!isEnabled || (fromDate && !isPast(fromDate)) || (toDate && isPast(toDate))) return null;
  return (
    <Banner class="mail-absence" tone="warn" icon={Plane} actions={<Button small onClick={end}>{t("End now")}</Button>}>
      <a href="#/settings/absence">{t("The out-of-office reply is on")}</a>
    </Banner>
  );
}
