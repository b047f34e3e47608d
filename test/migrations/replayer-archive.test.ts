/** The archive of replayers is generated code, so the build checks its checksums, and CI rebuilds it. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { projectRoot } from '../helpers/project-root.ts';
import { test } from '../helpers/slow.ts';

const CASES: readonly (readonly [string, (archive: string) => void, RegExp])[] = [
  ['changed', changeOneByte, /level-17\.js has checksum \w{64}, but replayers\/manifest\.json requires \w{64}/],
  ['truncated', (archive) => writeFileSync(archive, readFileSync(archive).subarray(0, 1000)), /unexpected end of file/],
  ['missing', rmSync, /no such file/],
];

for (const [state, damage, reason] of CASES)
  test(`the build fails and unpacks nothing if the archive of replayers is ${state}`, { slow: true }, (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'carillon-artifact-'));
    t.after(() => rmSync(folder, { recursive: true }));
    for (const path of ['scripts', 'replayers'])
      cpSync(join(projectRoot(), path), join(folder, path), { recursive: true });
    damage(join(folder, 'replayers/replayers.tar.gz'));

    const { status, stderr } = spawnSync(process.execPath, [join(folder, 'scripts/build.mjs')], { encoding: 'utf8' });

    assert.equal(status, 1);
    assert.match(stderr, /^cannot use replayers\/replayers\.tar\.gz: /m);
    assert.match(stderr, reason);
    assert.equal(existsSync(join(folder, 'dist/replayers')), false);
  });

test('each replayer in the archive is what its commit builds', { slow: true }, () => {
  const script = join(projectRoot(), 'scripts/replayers.mjs');

  const { status, stdout, stderr } = spawnSync(process.execPath, [script], { encoding: 'utf8' });

  assert.equal(status, 0, stderr);
  assert.match(stdout, /^format-1 matches a rebuild of \w{40}\nlevel-17 matches a rebuild of \w{40}\n/);
});

function changeOneByte(archive: string): void {
  const tar = gunzipSync(readFileSync(archive));
  tar.write('K', tar.lastIndexOf('restoreOldRow'));
  writeFileSync(archive, gzipSync(tar, { level: 0 }));
}
