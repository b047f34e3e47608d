import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { BODY_START_BYTES } from '../../../src/executors/http/system-http-body.ts';
import { bySize } from '../../helpers/size.ts';

const MATCHER = new URL('../../../src/executors/http/system-http-body.js', import.meta.url).href;
/** Each match takes a fraction of a millisecond. */
const MATCHES = bySize({ quick: 30, all: 150, long: 150 });
const MATCH_SCRIPT = `
  import('${MATCHER}').then(({ matchesBody }) => {
    const body = 'x'.repeat(${BODY_START_BYTES});
    console.log('begun');
    const found = Array.from({ length: ${MATCHES} }, () => matchesBody({ source: 'x{3}y|x$', flags: '' }, body));
    console.log([...new Set(found)].join());
  });
`;

test('a regular expression is not reported as too slow because its process was descheduled', async (context) => {
  const child = spawn(process.execPath, ['-e', MATCH_SCRIPT], { stdio: ['ignore', 'pipe', 'inherit'] });
  context.after(() => child.kill('SIGKILL'));
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
  });
  const closed = once(child, 'close');
  await once(child.stdout, 'data');

  // The child runs a tenth of the time, and each pause exceeds the match time limit.
  while (child.exitCode === null && child.signalCode === null) {
    child.kill('SIGSTOP');
    await setTimeout(70);
    child.kill('SIGCONT');
    await setTimeout(7);
  }
  await closed;

  assert.equal(output, 'begun\ntrue\n');
});
