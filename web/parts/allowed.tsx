/** Renders its children only if the user is permitted to perform the operation. */
import type { ReactNode } from 'react';
import type { UiOperation } from '../acts.ts';
import { usePermissions } from '../rights.ts';

export function Allowed({ to, children }: { readonly to: UiOperation; readonly children: ReactNode }) {
  return usePermissions().may(to) ? children : null;
}
