// The toolbar's menus for the colour, the highlight, the size and the alignment of text.

import { AlignCenter, AlignJustify, AlignLeft, AlignRight, PilcrowLeft, PilcrowRight, type IconNode } from "lucide";
import { t } from "../core";
import type { MenuItem } from "../ui";
import type { RichText, TextStyle } from "./squire";

function swatch(fill: string): IconNode {
  return [["rect", { x: "2", y: "2", width: "20", height: "20", rx: "5", fill, "stroke-width": "1" }]];
}

function choices(editor: RichText, property: TextStyle, values: [label: string, value: string][]): MenuItem[] {
  const current = editor.styleAtCursor(property);
  return values.map(([label, value]) => ({
    label,
    ...(property !== "font-size" && { icon: swatch(value || "none") }),
    checked: value === current,
    run: () => editor.setStyle(property, value),
  }));
}

/** Each colour has a contrast of at least 4.5 on white. */
export function colorItems(editor: RichText): MenuItem[] {
  return choices(editor, "color", [
    [t("Automatic|colour"), ""],
    [t("Grey"), "rgb(102, 102, 102)"],
    [t("Red"), "rgb(204, 0, 0)"],
    [t("Orange"), "rgb(184, 84, 0)"],
    [t("Green"), "rgb(24, 128, 56)"],
    [t("Blue"), "rgb(17, 85, 204)"],
    [t("Purple"), "rgb(123, 31, 162)"],
  ]);
}

export function highlightItems(editor: RichText): MenuItem[] {
  return choices(editor, "background-color", [
    [t("No highlight"), ""],
    [t("Yellow"), "rgb(255, 241, 118)"],
    [t("Green"), "rgb(200, 240, 190)"],
    [t("Blue"), "rgb(200, 228, 255)"],
    [t("Pink"), "rgb(255, 214, 228)"],
  ]);
}

export function sizeItems(editor: RichText): MenuItem[] {
  return choices(editor, "font-size", [
    [t("Small|text"), "11px"],
    [t("Normal|text"), ""],
    [t("Large|text"), "18px"],
    [t("Huge|text"), "26px"],
  ]);
}

export function alignmentItems(editor: RichText): MenuItem[] {
  const { alignment, direction } = editor.layoutAtCursor();
  const align = (label: string, icon: IconNode, value: string) => ({ label, icon, checked: value === alignment, run: () => editor.setTextAlignment(value) });
  const turn = (label: string, icon: IconNode, value: string) => ({ label, icon, checked: value === direction, run: () => editor.setTextDirection(value) });
  return [
    align(t("Align left"), AlignLeft, "left"),
    align(t("Centre"), AlignCenter, "center"),
    align(t("Align right"), AlignRight, "right"),
    align(t("Justify"), AlignJustify, "justify"),
    "separator",
    turn(t("Left to right"), PilcrowRight, "ltr"),
    turn(t("Right to left"), PilcrowLeft, "rtl"),
  ];
}
