/** Freezes a live list while the mouse is over it, so that rows do not move under the pointer. */
import { useRef, useState } from 'react';

/** A change of `question`, the query key, updates the value even while it is frozen. */
export function useStill<Value>(value: Value, question?: string | null | undefined) {
  const [isPointed, setIsPointed] = useState(false);
  const held = useRef({ value, question });
  if (!isPointed || held.current.question !== question) held.current = { value, question };
  const hold = {
    // Touch input has no hover.
    onPointerEnter: (event: { readonly pointerType: string }) => setIsPointed(event.pointerType === 'mouse'),
    onPointerLeave: () => setIsPointed(false),
  };
  return [held.current.value, hold] as const;
}
