/** A released cluster with continuous backup, receivers that subscribe to `on`, and an application on the release's library. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { connect } from '../../../src/client/connect.ts';
import { Cluster } from '../../helpers/cluster.ts';
import { releasedMain } from '../../helpers/released-build.ts';
import { startWebReceiver } from '../../helpers/web-receiver.ts';
import { FakeClock } from '../../year/fake-clock.ts';
import { ARCHIVE } from './archive.ts';
import { Inbox } from './inbox.ts';
import { Workload } from './workload.ts';

export async function startRelease(
  t: TestContext,
  release: string,
  on: string,
  agents: Readonly<Record<string, string>> = {},
) {
  // A server that is killed during a run would lose it, and rightly report that.
  const slots = Object.keys(agents).length > 0 ? ['--slots', '0'] : [];
  const cluster = await Cluster.start({
    command: [process.execPath, await releasedMain(release)],
    agents,
    token: randomBytes(32).toString('hex'),
    serverArgs: ['--backup-dir', ARCHIVE, '--backup-continuous', ...slots],
  });
  const clock = new FakeClock(cluster.path('clock'), Date.now() + 100);
  const server = await startWebReceiver();
  const library: { readonly connect: typeof connect } = await import(
    pathToFileURL(join(release, 'dist/src/client/connect.js')).href
  );
  await cluster.untilAllServeNats();
  const workload = new Workload(cluster, await library.connect(cluster.nats.url, { cluster: cluster.name }));
  t.after(async () => {
    const servers = [...cluster.servers.values()];
    try {
      await workload.close();
    } finally {
      await Promise.all([cluster.close(), server.close()]);
    }
    for (const { pid } of servers) clock.release(pid);
  });
  const inbox = new Inbox(cluster, server);
  await inbox.subscribe(on);
  await workload.start();
  return { cluster, workload, inbox, clock };
}
