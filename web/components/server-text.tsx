import type { ReactNode } from 'react';
import { withLocalTimes } from '../format/text.ts';
import { useZone } from '../format/time.ts';

/**
 * Shows a sentence that the server has composed, such as a problem, a warning or an error, with its times in the
 * selected zone. Do not use it for the user's own text, such as payloads and output.
 */
export function ServerText({ children }: { readonly children: string }): ReactNode {
  return withLocalTimes(children, useZone());
}
