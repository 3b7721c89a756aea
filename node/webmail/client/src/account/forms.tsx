// The forms and dialogs of the shared pages. An error that names an input is shown there.

import { useState } from "preact/hooks";
import type { Form, Values } from "../../../../console/src/assets/shared/host.js";
import { errorText, isObject, t } from "../core";
import { Button, Dialog, showDialog, toastError } from "../ui";
import { Mounted, element } from "./elements";

function inputsOf(box: HTMLElement): HTMLInputElement[] {
  return [...box.querySelectorAll<HTMLInputElement>("input[name], select[name], textarea[name]")];
}

function showError(box: HTMLElement, error: unknown): void {
  const name = isObject(error) && typeof error.field === "string" ? error.field : "";
  const input = inputsOf(box).find((one) => name && one.name === name);
  const place = input?.closest(".field:not([hidden])");
  const text = Object.assign(element("p", place ? "field-error" : "message bad", errorText(error)), { role: "alert" });
  text.dataset.error = "";
  (place ?? box).append(text);
  text.scrollIntoView({ block: "nearest" });
  if (!place) return;
  input?.setAttribute("aria-invalid", "true");
  input?.focus();
}

/** Passes the values in `box` to `submit`, and returns whether that has succeeded. */
async function send(box: HTMLElement, submit: Form["submit"]): Promise<boolean> {
  for (const text of box.querySelectorAll("[data-error]")) text.remove();
  for (const input of inputsOf(box)) input.removeAttribute("aria-invalid");
  const values: Values = Object.fromEntries(inputsOf(box).map((input) => [input.name, input.type === "checkbox" ? input.checked : input.value.trim()]));
  try {
    await submit(values);
    return true;
  } catch (error) {
    // The user may have closed the dialog, or left the page, while the request ran.
    if (box.isConnected) showError(box, error);
    else toastError(error, t("The change was not saved."));
    return false;
  }
}

export function form({ content, submit, label }: Form): HTMLFormElement {
  const box = element("div", "stack", content);
  const button = element("button", "button primary", label);
  const made = element("form", "stack", box, element("div", "", button));
  made.onsubmit = async (event) => {
    event.preventDefault();
    if (button.ariaDisabled) return;
    button.ariaDisabled = "true";
    await send(box, submit);
    button.ariaDisabled = null;
  };
  return made;
}

export function dialog({ title, content, submit, label, isWide }: Form & { title: string; isWide?: boolean }): void {
  const box = element("div", "stack", content);
  void showDialog(function FormDialog(close) {
    const [isBusy, setBusy] = useState(false);
    const onSubmit = async () => {
      if (isBusy) return;
      setBusy(true);
      if (await send(box, submit)) close();
      setBusy(false);
    };
    const footer = (
      <>
        <Button onClick={() => close()}>{t("Cancel")}</Button>
        <Button type="submit" variant="primary" busy={isBusy}>{label}</Button>
      </>
    );
    return (
      <Dialog title={title} size={isWide ? "large" : "medium"} onClose={() => close()} onSubmit={onSubmit} footer={footer}>
        <Mounted node={box} />
      </Dialog>
    );
  });
}
