/** Freezes a live list while the mouse is over it, so that rows do not move under the pointer. */
import { useRef, useState } from 'react';

/** A change of `queryKey` updates the value even while it is frozen. */
export function useFrozenOnHover<Value>(value: Value, queryKey?: string | null | undefined) {
  const [isHovered, setIsHovered] = useState(false);
  const frozen = useRef({ value, queryKey });
  if (!isHovered || frozen.current.queryKey !== queryKey) frozen.current = { value, queryKey };
  const hoverProps = {
    // Touch input has no hover.
    onPointerEnter: (event: { readonly pointerType: string }) => setIsHovered(event.pointerType === 'mouse'),
    onPointerLeave: () => setIsHovered(false),
  };
  return [frozen.current.value, hoverProps] as const;
}
