/** The writes with which the leader reports problems. */
import { jobNamed } from '../../../src/scheduler/state/core/apply-context.ts';
import { openingIntent } from '../../helpers/incidents.ts';
import { chance, pick } from '../draw.ts';
import type { IntentDraws } from './intent-draws.ts';
import { drawName } from './job-draws.ts';

export const NOTIFICATION_DRAWS: Pick<IntentDraws, 'note-attention' | 'report-incidents' | 'note-problem'> = {
  'note-attention': {
    weight: 1,
    draw: ({ random, state }) => {
      const uid = state && jobNamed(state, drawName(random))?.uid;
      const note = {
        kind: pick(random, ['missed', 'failed-run', 'slow-run'] as const),
        ...(chance(random, 0.6) && { incident: pick(random, ['confirmed', 'open', 'closed', 'ended'] as const) }),
        ...(state && state.meta.appliedIndex % 4 === 0 && { onlyTo: ['late'] }),
        text: chance(random, 0.5) ? 'trouble' : null,
      };
      return uid === undefined ? undefined : { type: 'note-attention', notes: [{ uid, ...note }] };
    },
  },
  'report-incidents': {
    weight: 1,
    draw: ({ random, nowMs }) => openingIntent([pick(random, ['error 1', 'error 2', 'server-down s2'])], nowMs),
  },
  'note-problem': {
    weight: 1,
    draw: ({ random }) => {
      if (chance(random, 0.1)) return { type: 'note-problem', note: null };
      const text = chance(random, 0.5) ? 'trouble' : null;
      const note = { kind: 'damage', subject: pick(random, ['s1', 's2']), text, advice: 'Wait.' } as const;
      return { type: 'note-problem', note: chance(random, 0.5) ? note : { ...note, occurrence: '1' } };
    },
  },
};
