// Stands in for an editor while its data is loaded, so that no key becomes a shortcut and no typed text is lost.

import { signal } from "@preact/signals";
import { Dialog, showDialog } from "./dialog";
import { Skeleton } from "./display";
import { TextField } from "./fields";

interface StandIn {
  title: string;
  /** The editor's first field. */
  field?: { label: string; value: string };
}

/** Returns the data with the text of the field, or undefined if the user has closed the dialog. */
export async function loadForEditor<T>({ title, field }: StandIn, loading: Promise<T>): Promise<{ data: T; typed?: string } | undefined> {
  const typed = signal(field?.value);
  let finish: ((isLoaded: boolean) => void) | undefined;
  let isSettled = false;
  const settle = () => {
    isSettled = true;
    finish?.(true);
  };
  loading.then(settle, settle);
  const isLoaded = await showDialog<boolean>((close) => {
    finish = close;
    if (isSettled) queueMicrotask(() => close(true));
    return (
      <Dialog title={title} onClose={() => close()} onSubmit={() => undefined}>
        <div class="stack">
          {field && <TextField label={field.label} value={typed.value ?? ""} onValue={(text) => (typed.value = text)} autofocus autocomplete="off" dir="auto" />}
          <Skeleton rows={4} />
        </div>
      </Dialog>
    );
  });
  return isLoaded ? { data: await loading, typed: typed.value } : undefined;
}
