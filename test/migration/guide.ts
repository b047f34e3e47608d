/** Runs one scenario on both systems for each row of a guide's table, with the code that the row shows. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { ChildGroup } from '../../bench/child-group.ts';
import { Side, type System } from './side.ts';

export interface Scenario {
  /** Returns what the handlers saw. */
  run(side: Side, isCarillon: boolean): Promise<unknown>;
  readonly expected: unknown;
  /** What Carillon does instead. The row must then describe a difference. */
  readonly inCarillon?: unknown;
}

const TABLE = /^\| Need \| \w+ \| Carillon \| Difference \|\n.*\n((?:\|.*\n)+)/gm;

export async function testGuide(
  page: string,
  systems: readonly [peer: System, carillon: System],
  scenarios: Readonly<Record<string, Scenario>>,
): Promise<void> {
  const lines = [...(await readFile(page, 'utf8')).matchAll(TABLE)].flatMap(([, body = '']) => body.trim().split('\n'));
  const rows = lines.map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );

  test('each row has a scenario', () => {
    assert.deepEqual(
      rows.map(([need]) => need),
      Object.keys(scenarios),
    );
  });

  describe('rows', { concurrency: 3 }, () => {
    for (const [number, [need = '', ...cells]] of rows.entries())
      test(need, async (context) => {
        const { run, expected, inCarillon = expected } = scenarios[need] ?? assert.fail('there is no scenario');
        const observe = async (system: System, at: number) => {
          const group = await ChildGroup.open();
          context.after(() => group.close(({ name }) => group.kill(name)));
          const code = [...(cells[at] ?? '').matchAll(/`([^`]+)`/g)].map(([, span = '']) => span);
          return run(new Side(system, group, `row-${number}`, code), at === 1);
        };

        const observed = await Promise.all(systems.map(observe));

        assert.deepEqual(observed, [expected, inCarillon]);
        assert.equal(cells[2] === '', isDeepStrictEqual(...(observed as [unknown, unknown])), 'the column Difference');
      });
  });
}
