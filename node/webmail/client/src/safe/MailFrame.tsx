// Shows a sanitized message in a frame that can neither run scripts nor request anything.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { isDark, t } from "../core";
import { adaptToDark } from "./colors";
import { repairContrast } from "./contrast";
import { watchCopies } from "./copy";
import { fill, fitWidth, force, openFrame } from "./frame";
import { findHistory } from "./history";
import { HistoryButton } from "./HistoryButton";
import { showImages, type ImageLoader } from "./images";
import { listen } from "./input";
import type { Earlier } from "./quoted";
import type { SafeMail } from "./sanitize";
import "./safe.css";

interface Props {
  mail: SafeMail;
  /** A new function loads the images that are still missing. */
  loadImage: ImageLoader;
  /** A quote of one of these messages at the end is hidden behind a button. */
  earlier: Earlier | undefined;
  keepsColors: boolean;
  /** Reports whether the colours were changed for the dark scheme. */
  onAdapted: (isAdapted: boolean) => void;
  onMailto: (url: string) => void;
  /** Opens an embedded picture. Its source is a `cid:` URL, or a `data:` URL of a raster image. */
  onPicture?: ((source: string) => void) | undefined;
}

/** Browsers draw no higher frame reliably. A longer message scrolls within it. */
const FRAME_PIXELS = 500_000;

export function MailFrame({ mail, loadImage, earlier, keepsColors, onAdapted, onMailto, onPicture }: Props) {
  const frame = useRef<HTMLIFrameElement>(null);
  const [target, setTarget] = useState<Document>();
  /** It is new whenever the content is. */
  const [shown, setShown] = useState<{ body: HTMLElement; source: HTMLElement; repair: () => void }>();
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
    // Text on a background image has colours for that image, which loads later.
    const isAdapted = dark && !keepsColors && mail.backgrounds.length === 0 && adaptToDark(target.body);
    // A frame is transparent only if it has the scheme of the page.
    force(target.documentElement, { "color-scheme": isAdapted ? "dark" : "light" });
    element.classList.toggle("is-paper", dark && !isAdapted);
    const isColoured = !/^rgba|255, 255, 255/.test(getComputedStyle(target.body).backgroundColor);
    if (isColoured || (dark && !isAdapted)) force(target.body, { padding: "8px" });
    onAdapted(isAdapted);
    const { body } = target;
    let undo: (() => void) | undefined;
    const repair = () => {
      undo?.();
      undo = repairContrast(body, { isOnDark: isAdapted, hasLostColors: mail.hasLostColors });
    };
    repair();
    setShown({ body, source: mail.body, repair });
    return followSize(element, target);
  }, [target, mail, dark, keepsColors, onAdapted]);

  useLayoutEffect(() => setHistory(shown && earlier ? findHistory(shown.body, shown.source, earlier) : []), [shown, earlier]);

  useLayoutEffect(() => {
    fold(history, !isUnfolded);
    if (target && history.length > 0) fitWidth(target);
    return () => fold(history, false);
  }, [target, history, isUnfolded]);

  useEffect(() => (target ? watchCopies(target, mail.css) : undefined), [target, mail]);

  useEffect(() => {
    if (!shown) return;
    let pending = 0;
    const backgrounds = new Set(mail.backgrounds);
    void showImages(shown.body, mail, loadImage, (source) => {
      if (!backgrounds.has(source)) return;
      cancelAnimationFrame(pending);
      pending = requestAnimationFrame(() => shown.body.isConnected && shown.repair());
    });
  }, [shown, loadImage]);

  useLayoutEffect(() => {
    if (!target || !frame.current) return;
    const reveal = (element: Element) => element.closest("[data-folded]") && setUnfolded(true);
    return listen(frame.current, target, { onMailto, onPicture, reveal });
  }, [target, shown, onMailto, onPicture]);

  return (
    <div class="mail-html" aria-busy={!target} tabIndex={-1}>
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
