// The buttons that format text. They are one stop of the Tab key, and the arrow keys move between them.

import { ALargeSmall, AlignLeft, Baseline, Bold, Highlighter, ImagePlus, Italic, Link, List, ListOrdered, RemoveFormatting, TextQuote, Underline, type IconNode } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { t } from "../core";
import { IconButton, openMenu } from "../ui";
import { editLink } from "./links";
import type { RichText } from "./squire";
import { alignmentItems, colorItems, highlightItems, sizeItems } from "./styles";

/** Opens the browser's dialog for files. */
export function chooseFiles(onFiles: (files: File[]) => void, accept = ""): void {
  const input = Object.assign(document.createElement("input"), { type: "file", multiple: true, accept });
  input.onchange = () => onFiles([...(input.files ?? [])]);
  input.click();
}

interface Tool {
  icon: IconNode;
  label: string;
  pressed?: boolean;
  hasMenu?: boolean;
  run: (button: HTMLElement) => unknown;
}

function formats(editor: RichText) {
  return [
    { tag: "B", icon: Bold, label: t("Bold"), add: () => editor.bold(), remove: () => editor.removeBold() },
    { tag: "I", icon: Italic, label: t("Italic"), add: () => editor.italic(), remove: () => editor.removeItalic() },
    { tag: "U", icon: Underline, label: t("Underline"), add: () => editor.underline(), remove: () => editor.removeUnderline() },
    { tag: "UL", icon: List, label: t("Bulleted list"), add: () => editor.makeUnorderedList(), remove: () => editor.removeList() },
    { tag: "OL", icon: ListOrdered, label: t("Numbered list"), add: () => editor.makeOrderedList(), remove: () => editor.removeList() },
    {
      tag: "BLOCKQUOTE",
      icon: TextQuote,
      label: t("Quote"),
      add: () => editor.increaseQuoteLevel(),
      remove: () => editor.decreaseQuoteLevel(),
    },
  ];
}

export function Toolbar({ editor, onImages }: { editor: RichText; onImages: (files: File[]) => void }) {
  const [active, setActive] = useState("");
  const [focused, setFocused] = useState(0);
  useEffect(() => {
    const update = () => setActive(formats(editor).flatMap(({ tag }) => (editor.hasFormat(tag) ? [tag] : [])).join(" "));
    editor.addEventListener("pathChange", update);
    return () => void editor.removeEventListener("pathChange", update);
  }, [editor]);

  const switches = formats(editor).map(({ tag, icon, label, add, remove }) => ({
    icon,
    label,
    pressed: active.split(" ").includes(tag),
    run: () => (editor.hasFormat(tag) ? remove() : add()),
  }));
  const menu = (icon: IconNode, label: string, items: typeof colorItems): Tool => ({
    icon,
    label,
    hasMenu: true,
    run: (button) => openMenu(button, items(editor), label),
  });
  const buttons: Tool[] = [
    ...switches.slice(0, 3),
    menu(Baseline, t("Text colour"), colorItems),
    menu(Highlighter, t("Highlight"), highlightItems),
    menu(ALargeSmall, t("Text size"), sizeItems),
    menu(AlignLeft, t("Alignment"), alignmentItems),
    ...switches.slice(3),
    { icon: Link, label: t("Link"), run: () => editLink(editor) },
    { icon: ImagePlus, label: t("Insert image"), run: () => chooseFiles(onImages, "image/*") },
    { icon: RemoveFormatting, label: t("Clear formatting"), run: () => editor.removeAllFormatting() },
  ];
  const onKeyDown = (event: KeyboardEvent & { currentTarget: HTMLElement }) => {
    const step = { ArrowLeft: buttons.length - 1, ArrowRight: 1 }[event.key];
    if (step === undefined) return;
    event.currentTarget.querySelectorAll("button")[(focused + step) % buttons.length]?.focus();
  };
  return (
    // The selection stays in the editor when a button is clicked.
    <div class="editor-toolbar" role="toolbar" aria-label={t("Formatting")} onKeyDown={onKeyDown} onMouseDown={(event) => event.preventDefault()}>
      {buttons.map(({ icon, label, pressed, hasMenu, run }, at) => (
        <IconButton
          key={label}
          small
          icon={icon}
          label={label}
          pressed={pressed}
          aria-haspopup={hasMenu && "menu"}
          tabIndex={at === focused ? 0 : -1}
          onFocus={() => setFocused(at)}
          onClick={(event) => void run(event.currentTarget)}
        />
      ))}
    </div>
  );
}
