/** Installs the other queues' client libraries from npm into a cache directory, on first use. */
import { execFile } from 'node:child_process';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { projectRoot } from '../../test/helpers/project-root.ts';

export const VERSIONS = {
  bullmq: '6.7.12',
  ioredis: '5.9.2',
  'pg-boss': '12.40.0',
  '@nats-io/jetstream': '3.4.0',
  '@nats-io/transport-node': '3.4.0',
} as const;

/** A generated module that re-exports what `peers.ts` needs. */
export const CLIENTS_FILE = join(projectRoot(), 'node_modules', '.cache', 'bench-queues', 'clients.mjs');

const EXPORTS = `// ${JSON.stringify(VERSIONS)}
export { Queue, QueueEvents, Worker } from 'bullmq';
export { Redis } from 'ioredis';
export { PgBoss } from 'pg-boss';
export { jetstream, jetstreamManager } from '@nats-io/jetstream';
export { connect } from '@nats-io/transport-node';
`;
const INSTALL_MS_MAX = 120_000;

/** Rejects if the installation fails. */
export async function installClients(): Promise<void> {
  if ((await readFile(CLIENTS_FILE, 'utf8').catch(() => '')) === EXPORTS) return;
  const folder = dirname(CLIENTS_FILE);
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, 'package.json'), JSON.stringify({ private: true, dependencies: VERSIONS }));
  const options = ['--no-audit', '--no-fund', '--ignore-scripts', '--omit=dev'];
  await promisify(execFile)('npm', ['install', ...options], { cwd: folder, timeout: INSTALL_MS_MAX });
  await writeFile(CLIENTS_FILE, EXPORTS);
}
