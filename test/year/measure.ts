/** Verifies the state, and measures its rows and the nodes' files. */
import assert from 'node:assert/strict';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Usage } from '../../src/backup/verify/usage.ts';
import { carillon } from '../helpers/dev-node.ts';
import type { YearCluster } from './year-cluster.ts';

export interface Sample {
  readonly day: number;
  /** By `<subject> <unit>`, such as `run rows` or `s1/state bytes`. */
  readonly sizes: Readonly<Record<string, number>>;
}

export async function measure(cluster: YearCluster, day: number): Promise<Sample> {
  const response = await fetch(`${cluster.node('s3').url}/v1/backup`, { headers: cluster.headers });
  assert.equal(response.status, 200);
  const backup = Buffer.from(await response.arrayBuffer());
  writeFileSync(cluster.path('state.jsonl.gz'), backup);
  const sizes: Record<string, number> = {};
  const add = (name: string, amount: number): void => {
    sizes[name] = (sizes[name] ?? 0) + amount;
  };
  for (const { kind, rows, bytes } of (await verifyBackupFile(cluster.path('state.jsonl.gz'))).kinds) {
    add(`${kind} rows`, rows);
    add(`${kind} bytes`, bytes);
  }
  for (const [name, { directory, pid }] of [...cluster.servers, ...cluster.agents]) {
    add(`${name} descriptors`, readdirSync(`/proc/${pid}/fd`).length);
    for (const [path, bytes] of filesIn(directory)) {
      const folder = `${name}/${path.includes('/') || path === 'reserve' ? path.split('/')[0] : ''}`;
      add(`${folder} files`, 1);
      add(`${folder} bytes`, bytes);
    }
  }
  return { day, sizes };
}

export async function verifyBackupFile(file: string): Promise<Usage> {
  const { code, out, error } = await carillon(['backup', 'show', file, '--verify', '--json']);
  assert.equal(code, 0, `${file} does not verify: ${error}${out}`);
  const { verification, usage } = JSON.parse(out);
  assert.deepEqual(verification, { checked: true, violation_count: 0, violations: [] });
  return usage;
}

/** Includes folders. The node may delete any entry meanwhile. */
function* filesIn(root: string, folder = ''): Iterable<readonly [path: string, bytes: number]> {
  try {
    for (const name of readdirSync(join(root, folder))) {
      const path = join(folder, name);
      const found = statSync(join(root, path), { throwIfNoEntry: false });
      yield [path, found?.isFile() ? found.size : 0];
      if (found?.isDirectory()) yield* filesIn(root, path);
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}
