// Shows a sanitized message in a frame that can neither run scripts nor request anything.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { handleKey, isDark, t } from "../core";
import { adaptToDark } from "./colors";
import { fill, fitWidth, force, openFrame } from "./frame";
import { findHistory } from "./history";
import { HistoryButton } from "./HistoryButton";
import { showImages, type ImageLoader } from "./images";
import type { SafeMail } from "./sanitize";
import { linkTarget, openLink } from "./urls";
import "./safe.css";

interface Props {
  mail: SafeMail;
  /** A new function loads the images that are still missing. */
  loadImage: ImageLoader;
  foldsHistory: boolean;
  keepsColors: boolean;
  /** Reports whether the colours were changed for the dark scheme. */
  onAdapted: (isAdapted: boolean) => void;
  onMailto: (url: string) => void;
}

/** Browsers draw no higher frame reliably. A longer message scrolls within it. */
const FRAME_PIXELS = 500_000;

export function MailFrame({ mail, loadImage, foldsHistory, keepsColors, onAdapted, onMailto }: Props) {
  const frame = useRef<HTMLIFrameElement>(null);
  const [target, setTarget] = useState<Document>();
  const [history, setHistory] = useState<HTMLElement[]>([]);
  const [isUnfolded, setUnfolded] = useState(false);
  const dark = isDark.value;

  useLayoutEffect(() => {
    if (frame.current) openFrame(frame.current, setTarget);
  }, []);

  useLayoutEffect(() => {
    if (!target || !frame.current) return;
    const element = frame.current;
    fill(target, mail);
    const isAdapted = dark && !keepsColors && adaptToDark(target.body);
    // A frame is transparent only if it has the scheme of the page.
    force(target.documentElement, { "color-scheme": isAdapted ? "dark" : "light" });
    element.classList.toggle("is-paper", dark && !isAdapted);
    const isColoured = !/^rgba|255, 255, 255/.test(getComputedStyle(target.body).backgroundColor);
    if (isColoured || (dark && !isAdapted)) force(target.body, { padding: "8px" });
    onAdapted(isAdapted);
    const found = foldsHistory ? findHistory(target.body) : [];
    fold(found, true);
    setHistory(found);
    return followSize(element, target);
  }, [target, mail, dark, keepsColors, foldsHistory, onAdapted]);

  useLayoutEffect(() => {
    fold(history, !isUnfolded);
    if (target && history.length > 0) fitWidth(target);
  }, [target, history, isUnfolded]);

  // `history` is new whenever the content is.
  useEffect(() => {
    if (target) void showImages(target.body, mail, loadImage);
  }, [target, mail, loadImage, history]);

  useEffect(() => (target ? listen(target, onMailto) : undefined), [target, onMailto]);

  return (
    <div class="mail-html" aria-busy={!target}>
      <iframe ref={frame} class="mail-frame" title={t("Message content")} />
      {history.length > 0 && <HistoryButton isUnfolded={isUnfolded} onToggle={setUnfolded} />}
    </div>
  );
}

function fold(elements: HTMLElement[], isFolded: boolean): void {
  for (const element of elements) element.toggleAttribute("data-folded", isFolded);
}

/** Keeps the message within the frame's width, and the frame as high as the message. Returns how to stop. */
function followSize(frame: HTMLIFrameElement, target: Document): () => void {
  const { body, documentElement: root } = target;
  let width = -1;
  let pending = 0;
  const measure = () => {
    if (frame.clientWidth !== width || root.scrollWidth > root.clientWidth) fitWidth(target);
    width = frame.clientWidth;
    const scrollbar = root.scrollWidth > root.clientWidth ? 18 : 0;
    // Content may overflow a box of fixed height, which only `scrollHeight` includes.
    const height = Math.ceil(Math.max(root.getBoundingClientRect().height, body.scrollHeight * Number(body.style.zoom || 1)));
    frame.style.height = `${String(Math.min(height + scrollbar, FRAME_PIXELS))}px`;
    if (height > FRAME_PIXELS) force(root, { overflow: "auto" });
  };
  const schedule = () => {
    cancelAnimationFrame(pending);
    pending = requestAnimationFrame(measure);
  };
  measure();
  const ofContent = new ResizeObserver(schedule);
  ofContent.observe(root);
  body.addEventListener("load", schedule, true);
  // Only the frame's width matters: `measure` itself sets its height.
  const ofFrame = new ResizeObserver(() => {
    if (frame.clientWidth !== width) schedule();
  });
  ofFrame.observe(frame);
  return () => {
    cancelAnimationFrame(pending);
    ofContent.disconnect();
    ofFrame.disconnect();
  };
}

/** Takes over the frame's links, and passes its keys to the page. Returns how to stop. */
function listen(target: Document, onMailto: (url: string) => void): () => void {
  const stop = new AbortController();
  const onClick = (event: MouseEvent) => {
    const path = event.composedPath();
    const link = Array.from(target.links).find((one) => path.includes(one));
    if (!link) return;
    const given = link.getAttribute("href") ?? "";
    const url = linkTarget(given);
    if (url?.startsWith("tel:")) return;
    event.preventDefault();
    if (url?.startsWith("mailto:")) onMailto(url);
    else if (url !== null) openLink(url);
    else target.getElementById(given.slice(1))?.scrollIntoView();
  };
  target.addEventListener("click", onClick, { signal: stop.signal });
  target.addEventListener("keydown", handleKey, { signal: stop.signal });
  return () => stop.abort();
}
