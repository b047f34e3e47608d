/** The refusal to delete a job that has children. The API rewords it for a token that may not see the child. */
import type { Refusal } from './intent.ts';

export function blockedByChild(parent: string, child: string): Refusal {
  return { ...describing(parent, `'${child}'`), child };
}

export function hiddenChildRefusal(parent: string): Refusal {
  return describing(parent, 'a job that this token cannot see');
}

function describing(parent: string, child: string): Refusal {
  const message = `job '${parent}' is the parent of ${child}: delete its children first`;
  return { type: 'refused', code: 'conflict', message };
}
