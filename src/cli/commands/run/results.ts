/** `carillon run results`: prints the results of a batch's runs, typically in the job that follows it. */
import type { Command } from 'commander';
import { membersOf, partsOf } from '../../../base/json/json-parts.ts';
import { answerOf, type ClientFlags, sessionAction } from '../common/session.ts';
import type { Reply } from '../common/typed-calls.ts';
import { withRetries } from './wait.ts';

export function addRunResults(run: Command): void {
  const results = run
    .command('results')
    .description("print each run's state and result, for a batch that has --then; one JSON object per line")
    .argument('<batch>', 'batch ID; the job that follows the batch has it in CARILLON_BATCH')
    .addHelpText('after', '\nExample:\n  carillon run results "$CARILLON_BATCH" | jq .result');
  sessionAction<ClientFlags>(results, async (session, _flags, id) => {
    const { ask } = withRetries(session);
    for (let cursor: string | null = ''; typeof cursor === 'string';) {
      const reply: Reply<'batch-results'> = await ask({
        operation: 'batch-results',
        id,
        query: { cursor, limit: '1000' },
      });
      // Print the original text, since parsing would round large numbers.
      const lines = partsOf(membersOf(reply.text).get('items') ?? '[]');
      session.print(lines.map((line) => `${line}\n`).join(''));
      cursor = answerOf(reply).next;
    }
    return 0;
  });
}
