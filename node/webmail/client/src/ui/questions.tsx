// Dialogs that ask one question.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { t } from "../core";
import { Button, type Variant } from "./button";
import { Dialog, showDialog } from "./dialog";
import { TextField } from "./fields";

interface Question {
  title: string;
  text?: ComponentChildren;
}

/** Returns the chosen value. The primary choice has the focus, or else Cancel. */
export function choose<const T>(question: Question & { choices: { value: T; label: string; variant?: Variant }[] }): Promise<T | undefined> {
  const { title, text, choices } = question;
  const primary = choices.find((choice) => choice.variant === "primary");
  return showDialog<T>((close) => {
    const footer = (
      <>
        <Button autofocus={!primary} onClick={() => close()}>
          {t("Cancel")}
        </Button>
        {choices.map((choice) => (
          <Button variant={choice.variant} autofocus={choice === primary} onClick={() => close(choice.value)}>
            {choice.label}
          </Button>
        ))}
      </>
    );
    return (
      <Dialog title={title} size="small" class={choices.length > 2 ? "many-choices" : undefined} onClose={() => close()} footer={footer}>
        {text && <div>{text}</div>}
      </Dialog>
    );
  });
}

export async function confirm({ action, danger, ...question }: Question & { action: string; danger?: boolean }): Promise<boolean> {
  return (await choose({ ...question, choices: [{ value: true, label: action, variant: danger ? "danger" : "primary" }] })) ?? false;
}

interface PromptOptions {
  title: string;
  label: string;
  value?: string;
  action: string;
  /** Returns what is wrong with a text. Without it, any text but an empty one is accepted. */
  validate?: (text: string) => string | undefined;
}

function Prompt({ title, label, value = "", action, validate, close }: PromptOptions & { close: (text?: string) => void }) {
  const [text, setText] = useState(value);
  const [error, setError] = useState<string>();
  const submit = () => {
    const problem = validate?.(text.trim());
    setError(problem);
    if (!problem && (validate || text.trim())) close(text.trim());
  };
  const footer = (
    <>
      <Button onClick={() => close()}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary">
        {action}
      </Button>
    </>
  );
  return (
    <Dialog title={title} size="small" onClose={() => close()} onSubmit={submit} footer={footer}>
      <TextField label={label} value={text} onValue={setText} error={error} required={!validate} onFocus={(event) => event.currentTarget.select()} />
    </Dialog>
  );
}

/** Returns the text without surrounding white space. */
export function prompt(options: PromptOptions): Promise<string | undefined> {
  return showDialog<string>((close) => <Prompt {...options} close={close} />);
}
