/** An application that uses the TypeScript library, and prints which parts of its global state have changed. */
import { getDefaultResultOrder, getServers } from 'node:dns';
import { getDefaultAutoSelectFamily, getDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import * as nats from 'nats';

const MODULES = ['child_process', 'crypto', 'dns', 'events', 'fs', 'http', 'https', 'net', 'stream', 'timers', 'tls'];
/** Deep enough for `Promise.prototype.then` and `http.globalAgent.options.keepAlive`. */
const DEPTH = 3;
/** These change by themselves or count, or warn when they are read. */
const IGNORED = /^(moduleLoadList|nuid|performance|localStorage|fips|stdin|_\w+|[FRWX]_OK)$/;

function snapshot(): Map<string, unknown> {
  const values = new Map<string, unknown>();
  const visit = (path: string, value: unknown, depth: number): void => {
    values.set(path, value);
    if (depth === DEPTH || Object(value) !== value) return;
    for (const key of Reflect.ownKeys(value as object)) {
      const { value: part, get } = Object.getOwnPropertyDescriptor(value, key) ?? {};
      // At the top, a getter loads its value on first use.
      if (!IGNORED.test(String(key)))
        visit(
          `${path}.${String(key)}`,
          get && depth === 0 ? Reflect.get(value as object, key) : (part ?? get),
          depth + 1,
        );
    }
  };
  visit('globalThis', globalThis, 0);
  for (const name of MODULES) visit(name, process.getBuiltinModule(name), 0);
  visit('nats', { ...nats, transport: nats.getTransportFactory() }, 1);
  values.delete('nats');
  for (const [name, emitter] of Object.entries({ process, stdout: process.stdout, stderr: process.stderr }))
    for (const event of emitter.eventNames()) values.set(`${name} on ${String(event)}`, emitter.listenerCount(event));
  for (const name of ['stdout', 'stderr'] as const) values.set(`${name}.write`, process[name].write);
  for (const read of [
    getDefaultResultOrder,
    getServers,
    getDefaultAutoSelectFamily,
    getDefaultAutoSelectFamilyAttemptTimeout,
    process.cwd,
  ])
    values.set(read.name, String(read()));
  return values;
}

// Reading the globals loads some of them, such as the dispatcher of `fetch`.
snapshot();
const before = snapshot();

const { connect } = await import('../../../src/client/connect.ts');
await import('../../../src/client/testing.ts');
const carillon = await connect();
const queue = await carillon.queue<number, number>(`host-${process.pid}`);
queue.work(async (number, { log, save }) => {
  log('doubling');
  await save(number);
  return 2 * number;
});
await Promise.all([1, 2, 3].map((number) => queue.run(number)));
const whileOpen = snapshot();
await carillon.close();

const changed = [whileOpen, snapshot()].flatMap((after) =>
  [...before.keys(), ...after.keys()].filter((path) => !Object.is(before.get(path), after.get(path))),
);
console.log(`changed: ${[...new Set(changed)].join(', ')}`);
