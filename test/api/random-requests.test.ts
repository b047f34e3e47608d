import assert from 'node:assert/strict';
import { SEED } from '../helpers/seed.ts';
import { bySize } from '../helpers/size.ts';
import { test } from '../helpers/slow.ts';
import { RequestSequence } from './request-sequence.ts';

const SEQUENCES = bySize({ quick: 6, all: 16, long: 200 });
const TRACE_LINES = 30;

test('no sequence of requests causes an internal error, reuses a run id, or leaves rows inconsistent', {
  slow: true,
}, async () => {
  const statuses: number[] = [];

  for (let number = 0; number < SEQUENCES; number += 1) {
    const seed = SEED * 1_000 + number;
    const sequence = new RequestSequence(seed);
    await sequence.play().catch((cause: unknown) => {
      throw new Error(`sequence ${seed} failed after:\n${sequence.trace.slice(-TRACE_LINES).join('\n')}`, { cause });
    });
    statuses.push(...sequence.statuses);
  }

  const accepted = statuses.filter((status) => status < 300).length;
  assert.ok(accepted > statuses.length / 2, `only ${accepted} of ${statuses.length} requests were accepted`);
});
