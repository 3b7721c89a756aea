// Shows the pages of a PDF. Only those near the visible part are drawn and kept.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { t } from "../core";
import { Banner, Button, Spinner, TextField } from "../ui";
import { PdfConnection } from "./connection";
import type { Answer, Drawn, Opened } from "./protocol";
import "./pdf.css";

/** Further pages are not shown. */
const SHOWN_PAGES = 2_000;

export function PdfView({ file, isZoomed }: { file: Blob; isZoomed: boolean }) {
  const [connection] = useState(() => new PdfConnection());
  const [attempt, setAttempt] = useState({ password: "" });
  const [answer, setAnswer] = useState<Answer>();
  useEffect(() => () => connection.close(), [connection]);
  useEffect(() => {
    setAnswer(undefined);
    const opened = file.arrayBuffer().then((octets) => connection.ask({ kind: "open", file: octets, ...attempt }));
    opened.then(setAnswer, () => setAnswer({ kind: "failed" }));
  }, [connection, file, attempt]);
  if (!answer) return <Spinner />;
  if (answer.kind === "locked") return <Password isWrong={attempt.password !== ""} onSubmit={(password) => setAttempt({ password })} />;
  if (answer.kind !== "opened") return <p role="alert">{t("This PDF cannot be shown here. Download it to open it in another program.")}</p>;
  const numbers = Array.from({ length: Math.min(answer.pages, SHOWN_PAGES) }, (_, at) => at + 1);
  return (
    <div class={isZoomed ? "pdf-pages is-zoomed" : "pdf-pages"} tabIndex={0} role="group" aria-label={t("Pages")}>
      {numbers.map((number) => <Page key={number} connection={connection} opened={answer} number={number} isZoomed={isZoomed} />)}
      {answer.pages > SHOWN_PAGES && <Banner>{t("Download the file to see its further pages.")}</Banner>}
    </div>
  );
}

function Password({ isWrong, onSubmit }: { isWrong: boolean; onSubmit: (password: string) => void }) {
  const [password, setPassword] = useState("");
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);
  const submit = (event: Event) => {
    event.preventDefault();
    onSubmit(password);
  };
  const error = isWrong ? t("This password does not open the file.") : undefined;
  return (
    <form class="pdf-password" onSubmit={submit}>
      <TextField label={t("Password of this PDF")} type="password" autocomplete="off" value={password} onValue={setPassword} error={error} inputRef={input} />
      <Button type="submit" variant="primary">{t("Open")}</Button>
    </form>
  );
}

interface PageProps {
  connection: PdfConnection;
  opened: Opened;
  number: number;
  isZoomed: boolean;
}

function Page({ connection, opened, number, isZoomed }: PageProps) {
  const sheet = useRef<HTMLDivElement>(null);
  const [isNear, setNear] = useState(false);
  const [ratio, setRatio] = useState(opened.width / opened.height);
  const [answer, setAnswer] = useState<Answer>();
  useEffect(() => {
    const root = sheet.current?.closest(".pdf-pages");
    const observer = new IntersectionObserver((entries) => setNear(entries.at(-1)?.isIntersecting ?? false), { root, rootMargin: "100%" });
    if (sheet.current) observer.observe(sheet.current);
    return () => observer.disconnect();
  }, []);
  useEffect(() => {
    if (!isNear) return setAnswer(undefined);
    const stop = new AbortController();
    // A phone can be pinched, and turned.
    const widthPixels = Math.max(1200, (sheet.current?.clientWidth ?? 0) * devicePixelRatio);
    void connection.ask({ kind: "draw", number, widthPixels }, stop.signal).then((given) => {
      if (stop.signal.aborted) return;
      if (given.kind === "drawn") setRatio(given.width / given.height);
      setAnswer(given);
    });
    return () => stop.abort();
  }, [connection, number, isNear, isZoomed]);
  return (
    <figure class="pdf-page">
      <div ref={sheet} class="pdf-sheet" style={{ aspectRatio: String(Math.max(ratio, 0.05)) }} aria-busy={isNear && !answer}>
        {answer?.kind === "drawn" ? <Drawing {...answer} /> : answer && <p>{t("This page cannot be shown. Download the file to see it.")}</p>}
      </div>
      <figcaption class="muted small">
        {t("Page {number} of {count}", { number, count: opened.pages })}
        {answer?.kind === "drawn" && answer.isIncomplete && ` · ${t("A picture or a font may be missing. Download the file to see all of it.")}`}
      </figcaption>
    </figure>
  );
}

/** The pixels of a page. Invisible text above them can be selected and read aloud. */
function Drawing({ pixels, runs, width, height }: Drawn) {
  const canvas = useRef<HTMLCanvasElement>(null);
  useLayoutEffect(() => {
    const target = canvas.current;
    if (!target) return;
    Object.assign(target, { width: pixels.width, height: pixels.height });
    target.getContext("2d")?.putImageData(pixels, 0, 0);
    // Safari frees the pixels of a canvas late.
    return () => void Object.assign(target, { width: 0, height: 0 });
  }, [pixels]);
  return (
    <>
      <canvas ref={canvas} aria-hidden="true" />
      <svg viewBox={`0 0 ${String(width)} ${String(height)}`}>
        {runs.map(({ text, matrix, length }) => (
          <text transform={`matrix(${matrix.join(" ")}) scale(0.1)`} textLength={Math.abs(length) * 10} lengthAdjust="spacingAndGlyphs">{String(text)}</text>
        ))}
      </svg>
    </>
  );
}
