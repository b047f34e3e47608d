import type { Command } from '../../../src/scheduler/state/model/command.ts';
import type { StateEvent } from '../../../src/scheduler/state/model/event.ts';

/**
 * The commands of an entry, each with its events. A `gathered` command batches several requests; the events of each one
 * end with its response (`answered`).
 */
export function commandsOf(command: Command, events: readonly StateEvent[]): [Command, readonly StateEvent[]][] {
  if (command.type !== 'gathered') return [[command, events]];
  const remainingEvents = [...events];
  return command.commands.map((inner) => [
    inner,
    remainingEvents.splice(0, remainingEvents.findIndex(({ type }) => type === 'answered') + 1),
  ]);
}

/** Whether the entry only set timers again, as a backfill does every few seconds while its runs are waiting. */
export function isTimerPoll(events: readonly StateEvent[]): boolean {
  return events.length > 0 && events.every(({ type }) => type === 'later' || type === 'delays-ended');
}
