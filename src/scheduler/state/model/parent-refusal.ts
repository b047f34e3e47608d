/** The refusal to delete a job that has children. The API rewords it for a token that may not see the child. */
import type { Refusal } from './intent.ts';

export function blockedByChild(parent: string, child: string): Refusal {
  return { ...describing(parent, `'${child}'`), child };
}

export function hiddenChildRefusal(parent: string): Refusal {
  return describing(parent, 'a job that this token cannot see');
}

/** Returns the child that prevents the deletion of `parent`, or undefined for any other refusal. */
export function blockingChild({ child, message }: Refusal, parent: string): string | undefined {
  if (child !== undefined) return child;
  // Older leaders, and responses stored below feature level 13, have only the message, in this released wording.
  const prefix = `job '${parent}' is the parent of '`;
  return message.startsWith(prefix) ? message.slice(prefix.length, message.lastIndexOf("'")) : undefined;
}

function describing(parent: string, child: string): Refusal {
  const message = `job '${parent}' is the parent of ${child}: delete its children first`;
  return { type: 'refused', code: 'conflict', message };
}
