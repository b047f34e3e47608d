/** Migrates the data directories of a stopped cluster, as the help of `carillon migrate` describes. */
import assert from 'node:assert/strict';
import { carillon } from './dev-node.ts';

/** Does nothing if the cluster's data is current. */
export async function migrateCluster(directories: readonly string[]): Promise<void> {
  const onEach = (servers: readonly string[], args: readonly string[]) =>
    Promise.all(servers.map((directory) => carillon(['migrate', '--data-dir', directory, ...args])));
  const printed = await onEach(directories, ['--position']);
  if (printed.every(({ error }) => error.includes('needs no migration'))) return;
  for (const { code, error } of printed) assert.equal(code, 0, error);

  const results = await onEach(directories, ['--json', ...printed.map(({ out }) => out.trim())]);
  const [migrated, ...others] = results.filter(({ code }) => code === 0);
  assert.ok(migrated !== undefined && others.length === 0, results.map(({ error }) => error).join(''));

  const followers = directories.filter((_, at) => results[at] !== migrated);
  for (const { code, error } of await onEach(followers, ['--follow', JSON.parse(migrated.out).follow]))
    assert.equal(code, 0, error);
}
