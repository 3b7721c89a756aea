// A finger on a row: a long press selects it, and a swipe to either side acts on it.

import { useEffect, useRef, useState } from "preact/hooks";

const LONG_PRESS_MS = 500;
/** Pixels that a finger may move and still press. */
const SLACK = 12;
/** Pixels after which letting go completes a swipe. */
export const SWIPE = 96;

interface Gestures {
  onLongPress: () => void;
  /** Returns what a swipe to that side does, if anything. */
  swipeTo: (side: "left" | "right") => (() => void) | undefined;
}

export function useGestures({ onLongPress, swipeTo }: Gestures) {
  const [distance, setDistance] = useState(0);
  const touch = useRef({ x: 0, y: 0, timer: 0, isTouch: false, isDown: false, isSwipe: false, isUsed: false }).current;
  useEffect(() => () => clearTimeout(touch.timer), [touch]);
  const end = () => {
    clearTimeout(touch.timer);
    touch.isDown = false;
    setDistance(0);
  };
  const hold = () => {
    if (!touch.isDown || touch.isSwipe) return;
    end();
    touch.isUsed = true;
    onLongPress();
  };
  const actionFor = (moved: number) => swipeTo(moved < 0 ? "left" : "right");
  const handlers = {
    onPointerDown: (event: PointerEvent) => {
      const isTouch = event.pointerType === "touch";
      end();
      Object.assign(touch, { x: event.clientX, y: event.clientY, isTouch, isDown: isTouch, isSwipe: false, isUsed: false });
      if (isTouch) touch.timer = window.setTimeout(hold, LONG_PRESS_MS);
    },
    onPointerMove: (event: PointerEvent) => {
      if (!touch.isDown) return;
      const moved = event.clientX - touch.x;
      if (!touch.isSwipe && Math.abs(event.clientY - touch.y) > SLACK) return end();
      if (!touch.isSwipe && Math.abs(moved) <= SLACK) return;
      clearTimeout(touch.timer);
      Object.assign(touch, { isSwipe: true, isUsed: true });
      setDistance(actionFor(moved) ? moved : 0);
    },
    onPointerUp: (event: PointerEvent) => {
      const moved = event.clientX - touch.x;
      const isComplete = touch.isDown && touch.isSwipe && Math.abs(moved) >= SWIPE;
      end();
      if (isComplete) actionFor(moved)?.();
    },
    onPointerCancel: end,
    // Android reports a long press in this way, and may be earlier than the timer.
    onContextMenuCapture: hold,
  };
  /** `touch.isUsed` says that the click that follows belongs to a gesture. */
  return { distance, handlers, touch };
}
