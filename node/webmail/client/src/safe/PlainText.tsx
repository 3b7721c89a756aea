// Shows plain text with its links and quote levels.

import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { isPhone } from "../core";
import { HistoryButton } from "./HistoryButton";
import { findLinks, parseBlocks, splitHistory, unwrap, type Block, type Flowed } from "./text";
import "./safe.css";

interface Props {
  text: string;
  flowed?: Flowed | undefined;
  /** Whether quoted history at the end is hidden behind a button. */
  foldsHistory?: boolean;
  /** Takes over clicks on mail addresses. */
  onMailto?: (url: string) => void;
}

export function PlainText({ text, flowed, foldsHistory = false, onMailto }: Props) {
  const [isUnfolded, setUnfolded] = useState(false);
  const deletesSpace = flowed?.deletesSpace;
  const unwraps = isPhone.value;
  const { own, history } = useMemo(() => {
    const parsed = parseBlocks(text.trimEnd(), deletesSpace === undefined ? undefined : { deletesSpace });
    const blocks = unwraps ? parsed.map(unwrap) : parsed;
    const parts = foldsHistory ? splitHistory(blocks) : { own: blocks, history: [] };
    return { own: nest(parts.own, 0, onMailto), history: nest(parts.history, 0, onMailto) };
  }, [text, deletesSpace, unwraps, foldsHistory, onMailto]);
  return (
    <div class="plain-text">
      {own}
      {history.length > 0 && <HistoryButton isUnfolded={isUnfolded} onToggle={setUnfolded} />}
      {isUnfolded && history}
    </div>
  );
}

/** Returns the blocks of this level as text, and each run of deeper ones as a quote. */
function nest(blocks: Block[], level: number, onMailto: Props["onMailto"]): ComponentChildren[] {
  const nodes: ComponentChildren[] = [];
  let deeper: Block[] = [];
  const closeQuote = () => {
    if (deeper.length > 0) nodes.push(<blockquote>{nest(deeper, level + 1, onMailto)}</blockquote>);
    deeper = [];
  };
  for (const block of blocks) {
    if (block.level > level) {
      deeper.push(block);
      continue;
    }
    closeQuote();
    nodes.push(<div>{withLinks(block.lines.join("\n"), onMailto)}</div>);
  }
  closeQuote();
  return nodes;
}

function withLinks(line: string, onMailto: Props["onMailto"]): ComponentChildren[] {
  return findLinks(line).map(({ text, target }) => {
    if (target === undefined) return text;
    const onClick = (event: MouseEvent) => {
      if (!onMailto || !target.startsWith("mailto:")) return;
      event.preventDefault();
      onMailto(target);
    };
    return (
      <a href={target} target="_blank" rel="noopener noreferrer" onClick={onClick}>
        {text}
      </a>
    );
  });
}
