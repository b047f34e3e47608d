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

test("an older server's warning about a field that the command added is dropped, but not one about a typo", () => {
  const list = { operation: 'list', query: { queue_schedules: 'true' } } as const;
  const warning = 'unknown fields were ignored: schedules (did you mean schedule?)';

  assert.deepEqual(printed('old zones; unknown query fields were ignored: queue_schedules', list), ['old zones']);
  assert.deepEqual(printed(warning, { operation: 'missed', query: { schedules: 'true' } }), []);
  assert.deepEqual(printed(warning, { operation: 'put' }), [warning]);
});

test('a warning that every page repeats is printed once for each job', () => {
  const calls = ['a', 'a', 'b'].map((name) => ({ operation: 'queue-schedule-missed', name }) as const);

  assert.deepEqual(printed('restored', ...calls), ['restored', 'restored']);
});
