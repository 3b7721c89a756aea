// Asks for the password before a change that forwards mail. A script in this page could make any other change itself.

import { useState } from "preact/hooks";
import { errorText, start, t } from "../core";
import { Banner, Button, Dialog, TextField, showDialog } from "../ui";
import { Refusal } from "./refusals";

export interface Credentials {
  password: string;
  code?: string;
}

interface Props<T> {
  send: (credentials: Credentials) => Promise<T>;
  close: (result?: T) => void;
}

function PasswordDialog<T>({ send, close }: Props<T>) {
  const [password, setPassword] = useState("");
  /** Undefined until the server has asked for a code. */
  const [code, setCode] = useState<string>();
  const [error, setError] = useState<{ field: string; text: string }>();
  const [isBusy, setBusy] = useState(false);
  const submit = async () => {
    if (isBusy) return;
    setBusy(true);
    setError(undefined);
    try {
      close(await send({ password, code }));
    } catch (failure) {
      const field = failure instanceof Refusal && ["password", "code"].includes(failure.field) ? failure.field : "";
      if (field === "code" && code === undefined) setCode("");
      else setError({ field, text: errorText(failure) });
    }
    setBusy(false);
  };
  const errorAt = (field: string) => (error?.field === field ? error.text : undefined);
  // A request that is under way may still be saved, so the dialog stays until its response.
  const cancel = () => isBusy || close();
  const footer = (
    <>
      <Button onClick={cancel}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary" busy={isBusy}>{t("Continue")}</Button>
    </>
  );
  return (
    <Dialog title={t("Confirm that it is you")} size="small" onClose={cancel} onSubmit={submit} footer={footer}>
      <p>{t("This change sends your mail to another address, also after you have logged out.")}</p>
      <input hidden readOnly autocomplete="username" value={start.address} />
      <TextField label={t("Your password")} type="password" autocomplete="current-password" required autofocus value={password} onValue={setPassword} error={errorAt("password")} />
      {code !== undefined && (
        <TextField label={t("Code")} hint={t("From the authenticator app")} autocomplete="one-time-code" required inputRef={focus} value={code} onValue={setCode} error={errorAt("code")} />
      )}
      {errorAt("") && <div role="alert"><Banner tone="bad">{errorAt("")}</Banner></div>}
    </Dialog>
  );
}

function focus(input: HTMLInputElement | null): void {
  input?.focus();
}

/**
 * Returns the result of `send`, or undefined if the user cancels. Without `send`, the user has logged in at an identity
 * provider, and is led to `tab` of My account, which no script in this page can reach.
 */
export function askForPassword<T>(send: Props<T>["send"] | undefined, tab: string): Promise<T | undefined> {
  return showDialog<T>((close) => {
    if (send) return <PasswordDialog send={send} close={close} />;
    const footer = (
      <>
        <Button onClick={() => close()}>{t("Close")}</Button>
        <Button variant="primary" href={`/#/mine?tab=${tab}`} target="_blank">{t("My account")}</Button>
      </>
    );
    return (
      <Dialog title={t("Forwarding")} size="small" onClose={() => close()} footer={footer}>
        <p>{t("This change sends your mail to another address. With your kind of login, you can make it only in My account.")}</p>
      </Dialog>
    );
  });
}
