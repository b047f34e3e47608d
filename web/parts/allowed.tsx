/** Renders its children only if the user is permitted to perform the operation. */
import type { ReactNode } from 'react';
import type { Act } from '../acts.ts';
import { useRights } from '../rights.ts';

export function Allowed({ to, children }: { readonly to: Act; readonly children: ReactNode }) {
  return useRights().may(to) ? children : null;
}
