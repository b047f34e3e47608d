/** A released cluster with continuous backup, receivers that subscribe to incidents, and an application on the release's library. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { connect } from '../../../src/client/connect.ts';
import { Cluster } from '../../helpers/cluster.ts';
import { releasedMain } from '../../helpers/released-build.ts';
import { startWebReceiver } from '../../helpers/web-receiver.ts';
import { ARCHIVE } from './archive.ts';
import { Inbox } from './inbox.ts';
import { Workload } from './workload.ts';

export async function startRelease(t: TestContext, release: string) {
  const token = randomBytes(32).toString('hex');
  const cluster = await Cluster.start({
    command: [process.execPath, await releasedMain(release)],
    agents: { a1: 'role=worker' },
    token,
    // The release's `doctor` reports checks that no longer exist.
    checksSchemas: false,
    // A server that is killed during a run would lose it, and rightly report that.
    serverArgs: ['--backup-dir', ARCHIVE, '--backup-continuous', '--slots', '0'],
  });
  const server = await startWebReceiver();
  const library: { readonly connect: typeof connect } = await import(
    pathToFileURL(join(release, 'dist/src/client/connect.js')).href
  );
  await cluster.untilAllServeNats();
  const workload = new Workload(cluster, await library.connect(cluster.nats.url, { cluster: cluster.name, token }));
  t.after(async () => {
    try {
      await workload.close();
    } finally {
      await Promise.all([cluster.close(), server.close()]);
    }
  });
  const inbox = new Inbox(cluster, server);
  await inbox.subscribe('incident');
  await workload.start();
  return { cluster, workload, inbox };
}
