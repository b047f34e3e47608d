/** The shortest way of a run (`shortest-node.ts`) to measure beside: three servers, two agents and a nats-server, on loopback. */
import { fileURLToPath } from 'node:url';
import { freePort } from '../test/helpers/free-port.ts';
import { findNatsServer } from '../test/helpers/nats-server.ts';
import { ChildGroup } from './child-group.ts';
import { pause, type Target } from './harness.ts';
import { nodeNames, USUAL_SHAPE } from './shape.ts';

const NODE = fileURLToPath(new URL('./shortest-node.js', import.meta.url));
const START_MS_MAX = 60_000;
const POLL_MS = 20;

export async function startShortestWay(): Promise<Target> {
  const group = await ChildGroup.open();
  const natsPort = String(await freePort());
  group.start('nats', [await findNatsServer(), '-a', '127.0.0.1', '-p', natsPort]);
  const { servers, agents } = nodeNames(USUAL_SHAPE);
  const urls: string[] = [];
  for (const name of [...servers, ...agents]) {
    const port = String(await freePort());
    group.start(name, [process.execPath, NODE, name, port, `nats://127.0.0.1:${natsPort}`], { cwd: group.directory });
    urls.push(`http://127.0.0.1:${port}`);
  }
  const endMs = performance.now() + START_MS_MAX;
  while (!(await Promise.all(urls.map(isListening))).every(Boolean)) {
    if (group.endedEarly !== undefined || performance.now() > endMs) {
      const words = group.words();
      await group.close();
      throw new Error(`the shortest way did not start: ${words}`);
    }
    await pause(POLL_MS);
  }
  const processes = ['nats', ...servers, ...agents].map((name) => group.measured(name));
  return { urls: urls.slice(0, servers.length), processes, close: () => group.close() };
}

function isListening(url: string): Promise<boolean> {
  return fetch(url).then(
    () => true,
    () => false,
  );
}
