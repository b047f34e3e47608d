import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from '../../helpers/slow.ts';

/** Needs its own process, because it replaces `dns.lookup`. The first lookup hangs, so the others go to a fake helper. */
const SCRIPT = `
  import processes from 'node:child_process';
  import dns from 'node:dns';
  import { EventEmitter } from 'node:events';

  let isHeld = false;
  const keepAlive = setInterval(() => {}, 60_000);
  const helper = Object.assign(new EventEmitter(), {
    connected: true,
    channel: { ref: () => (isHeld = true), unref: () => (isHeld = false) },
    unref() {},
    send: ([id]) => setImmediate(() => helper.emit('message', [id, { addresses: [] }])),
  });
  processes.fork = () => helper;
  dns.lookup = () => {};
  const resolve = (await import(process.argv[1])).queueLookups();
  const heldAfter = (name) => new Promise((done) => resolve({ name, options: {} }, () => done(isHeld)));
  heldAfter('a.invalid');
  console.log(JSON.stringify(await Promise.all(['b.invalid', 'c.invalid'].map(heldAfter))));
  clearInterval(keepAlive);
`;

test('a DNS helper keeps its parent process alive only until its last answer', { slow: true }, () => {
  const { href } = new URL('../../../src/base/dns/system-resolver.js', import.meta.url);

  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', SCRIPT, href], { encoding: 'utf8' });

  assert.deepEqual(JSON.parse(output), [true, false]);
});
