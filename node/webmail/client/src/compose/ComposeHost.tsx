// Shows the open drafts above every page, and saves them when the page is left.

import { useEffect } from "preact/hooks";
import { connection, isPhone, navigate, onPush, route } from "../core";
import { classes } from "../ui";
import { compose, composeMailto } from "./begin";
import { Composer } from "./Composer";
import { followIdentities, loadIdentities } from "./identities";
import { clearAtLogout } from "./local";
import { paneBox } from "./place";
import { followScheduled } from "./scheduled";
import { drafts, recoverDrafts } from "./windows";
import "./compose.css";

/** Asks before the page closes while that would stop a message or an upload, or lose a change. */
function warnOfLoss(event: BeforeUnloadEvent): void {
  const isAtRisk = drafts.peek().some((draft) => draft.isSending.peek() || draft.files.isUploading || (draft.isChanged.peek() && draft.copy.peek() === "refused"));
  if (isAtRisk) event.preventDefault();
}

function saveDue(): void {
  for (const draft of drafts.peek()) if (!draft.isResting) void draft.save();
}

function checkSaved(): void {
  for (const draft of drafts.peek()) void draft.check();
}

function reconnect(): void {
  saveDue();
  checkSaved();
}

function recover(): void {
  void recoverDrafts().then(() => (drafts.peek().length > 0 ? loadIdentities().catch(() => undefined) : undefined));
}

function start(): () => void {
  const abort = new AbortController();
  const { signal } = abort;
  addEventListener("beforeunload", warnOfLoss, { signal });
  document.addEventListener("visibilitychange", () => (document.hidden ? saveDue() : recover()), { signal });
  const ends = [
    followIdentities(),
    followScheduled(),
    connection.subscribe((state) => state === "online" && reconnect()),
    onPush("Email", checkSaved),
    // The first check of a draft that is opened notes a state in which it exists.
    drafts.subscribe(checkSaved),
  ];
  clearAtLogout();
  recover();
  return () => {
    abort.abort();
    for (const end of ends) end();
  };
}

let lastPath: string[] = [];

function followRoute(): void {
  const { path, query } = route.peek();
  // A conversation closes by itself when its last message goes, as a draft does when it is saved.
  const hasOnlyClosed = path.length < lastPath.length && path.every((segment, at) => segment === lastPath[at]);
  lastPath = path;
  // A window that fills the screen would hide the page to which the user has gone.
  for (const { view } of hasOnlyClosed ? [] : drafts.peek()) {
    if (view.peek() === "large" || (view.peek() === "docked" && isPhone.peek())) view.value = "minimised";
  }
  if (path[0] !== "compose") return;
  const mailto = query.get("mailto");
  navigate("#/", { replace: true });
  if (mailto) composeMailto(mailto);
  else compose();
}

export function ComposeHost() {
  useEffect(start, []);
  useEffect(() => route.subscribe(followRoute), []);
  const box = paneBox.value;
  return (
    <div class={classes("composers", "no-print", box && "is-in-pane")} style={box && { left: `${box.left}px`, top: `${box.top}px`, width: `${box.width}px`, height: `${box.height}px` }}>
      {drafts.value.filter((draft) => draft.isShown.value).map((draft) => (
        <Composer key={draft.history.key} draft={draft} />
      ))}
    </div>
  );
}
