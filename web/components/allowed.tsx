/** Renders its children only if the user is permitted to perform the operation. */
import type { ReactNode } from 'react';
import { usePermissions } from '../api/permissions.ts';
import type { UiOperation } from '../api/required-roles.ts';

export function Allowed({ to, children }: { readonly to: UiOperation; readonly children: ReactNode }) {
  return usePermissions().may(to) ? children : null;
}
