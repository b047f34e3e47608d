import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warningPrinter } from '../../../../src/cli/commands/common/server-warnings.ts';
import type { ClientCall } from '../../../../src/client/client.ts';

function printed(warning: string, ...calls: ClientCall[]): string[] {
  const lines: string[] = [];
  const print = warningPrinter((text) => lines.push(text));
  const header = (name: string) => (name === 'Carillon-Warning' ? warning : undefined);
  for (const call of calls) print(call, { status: 200, text: '', header });
  return lines;
}

test('a warning that every page repeats is printed once for each job', () => {
  const calls = ['a', 'a', 'b'].map((name) => ({ operation: 'queue-schedule-missed', name }) as const);

  assert.deepEqual(printed('restored', ...calls), ['restored', 'restored']);
});
