import { randomInteger } from '../../../src/base/random.ts';
import type { IntentDraws } from './intent-draws.ts';
import { drawName } from './job-draws.ts';

export const UPLOAD_DRAWS: Pick<IntentDraws, 'stage-payload' | 'discard-upload'> = {
  'stage-payload': {
    weight: 1,
    draw: ({ random }) => ({
      type: 'stage-payload',
      name: drawName(random),
      id: 'upload',
      index: randomInteger(random, 0, 1),
      data: 'AAAA',
    }),
  },
  'discard-upload': {
    weight: 1,
    draw: ({ random }) => ({ type: 'discard-upload', name: drawName(random), id: 'upload' }),
  },
};
