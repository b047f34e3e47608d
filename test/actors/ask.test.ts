import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AskOutcome } from '../../src/actors/actor.ts';
import { askPromise } from '../../src/actors/ask.ts';
import { fc } from '../helpers/seed.ts';
import { setup } from './harness.ts';

type Step = 'answer' | 'answer-late' | 'keep' | 'stop' | 'pass-time';

test('every `ask` request has exactly one outcome, whether the target actor replies, times out or stops', async () => {
  const steps = fc.constantFrom<Step>('answer', 'answer-late', 'keep', 'stop', 'pass-time');
  await fc.assert(
    fc.property(fc.array(steps, { maxLength: 40 }), (sequence) => {
      const { system, advance, settle, clock } = setup({ pendingAsksMax: 8 });
      const pendingReplies: ((answer: number) => void)[] = [];
      const ref = system.spawn<Step, number>({
        name: 'target',
        mailboxCapacity: 3,
        create: () => ({
          receive(step, reply): void {
            if (step === 'answer') reply(1);
            else pendingReplies.push(reply);
          },
        }),
      });
      const outcomes = sequence.map((): AskOutcome<number>[] => []);

      sequence.forEach((step, index) => {
        if (step === 'pass-time') advance(20);
        if (step === 'stop') system.findCell('target')?.stop();
        if (step === 'answer-late') for (const reply of pendingReplies) reply(2);
        ref.ask(step, 50, (outcome) => outcomes[index]?.push(outcome));
        if (index % 4 === 3) settle();
      });
      advance(10_000);

      assert.ok(outcomes.every((requestOutcomes) => requestOutcomes.length === 1));
      assert.equal(system.asks.pendingCount, 0);
      assert.equal(clock.pending, 0);
    }),
  );
});

test('an `ask` sent to a stopped actor from an `atTurnEnd` callback reports its failure without waiting for another message', () => {
  const { system, settle } = setup();
  const ref = system.spawn<string, string>({
    name: 'gone',
    create: () => ({ receive() {} }),
  });
  system.findCell('gone')?.stop();
  const outcomes: AskOutcome<string>[] = [];

  system.atTurnEnd(() => ref.ask('hello', 1_000, (outcome) => outcomes.push(outcome)));
  settle();

  assert.deepEqual(outcomes, [{ type: 'failed', code: 'stopped', message: 'main/gone has stopped' }]);
});

test('askPromise resolves with failures instead of rejecting', async () => {
  const { system, settle } = setup();
  const ref = system.spawn<number, number>({
    name: 'doubler',
    create: () => ({ receive: (message, reply) => reply(message * 2) }),
  });

  const answered = askPromise(ref, 21, 1000);
  settle();
  system.findCell('doubler')?.stop();
  const stopped = askPromise(ref, 21, 1000);
  settle();

  assert.deepEqual(await answered, { type: 'answer', answer: 42 });
  assert.deepEqual(await stopped, { type: 'failed', code: 'stopped', message: 'main/doubler has stopped' });
});
