// Shows plain text with its links and quote levels.

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { isPhone } from "../core";
import { HistoryButton } from "./HistoryButton";
import type { Earlier } from "./quoted";
import { findLinks, parseBlocks, splitHistory, TEXT_LINKS, unwrap, type Block, type Flowed } from "./text";
import "./safe.css";

interface Props {
  text: string;
  flowed?: Flowed | undefined;
  /** A quote of one of these messages at the end is hidden behind a button. */
  earlier?: Earlier | undefined;
  /** Takes over clicks on mail addresses. */
  onMailto?: (url: string) => void;
}

export function PlainText({ text, flowed, earlier, onMailto }: Props) {
  const [isUnfolded, setUnfolded] = useState(false);
  const deletesSpace = flowed?.deletesSpace;
  const unwraps = isPhone.value;
  const { own, history, footer } = useMemo(() => {
    const blocks = parseBlocks(text.trimEnd(), deletesSpace === undefined ? undefined : { deletesSpace });
    const parts = earlier ? splitHistory(blocks, earlier) : { own: blocks, history: [], footer: [] };
    const show = (block: Block) => withLinks((unwraps ? unwrap(block) : block).lines.join("\n"), TEXT_LINKS / blocks.length, onMailto);
    return { own: nest(parts.own, 0, show), history: nest(parts.history, 0, show), footer: nest(parts.footer, 0, show) };
  }, [text, deletesSpace, unwraps, earlier, onMailto]);
  return (
    <div class="plain-text">
      {own}
      {history.length > 0 && <HistoryButton isUnfolded={isUnfolded} onToggle={setUnfolded} />}
      {isUnfolded && history}
      {footer}
    </div>
  );
}

/** Returns the blocks of this level as text, and each run of deeper ones as a quote. */
function nest(blocks: Block[], level: number, show: (block: Block) => ComponentChildren): ComponentChildren[] {
  const nodes: ComponentChildren[] = [];
  let deeper: Block[] = [];
  const closeQuote = () => {
    if (deeper.length > 0) nodes.push(<blockquote dir="auto">{nest(deeper, level + 1, show)}</blockquote>);
    deeper = [];
  };
  for (const block of blocks) {
    if (block.level > level) {
      deeper.push(block);
      continue;
    }
    closeQuote();
    nodes.push(<div>{show(block)}</div>);
  }
  closeQuote();
  return nodes;
}

function withLinks(line: string, limit: number, onMailto: Props["onMailto"]): ComponentChildren[] {
  return findLinks(line, limit).map(({ text, target }) => {
    if (target === undefined) return text;
    const onClick = (event: MouseEvent) => {
      if (!onMailto || !target.startsWith("mailto:")) return;
      event.preventDefault();
      onMailto(target);
    };
    return (
      <a href={target} title={target} dir="ltr" target="_blank" rel="noopener noreferrer" onClick={onClick}>
        {text}
      </a>
    );
  });
}
