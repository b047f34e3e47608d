/** The build bundles an archived server of an earlier release, which handles data in the old storage format 1. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { projectRoot } from '../helpers/project-root.ts';
import { test } from '../helpers/slow.ts';

const CASES: readonly (readonly [string, (archive: string) => void, RegExp])[] = [
  ['changed', changeOneByte, /its checksum is \w{64}, but format-1\/manifest\.json requires \w{64}/],
  ['truncated', (archive) => writeFileSync(archive, readFileSync(archive).subarray(0, 1000)), /unexpected end of file/],
  ['missing', rmSync, /no such file/],
];

for (const [state, damage, reason] of CASES)
  test(`the build fails and unpacks nothing if the archive of the format-1 server is ${state}`, { slow: true }, (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'carillon-artifact-'));
    t.after(() => rmSync(folder, { recursive: true }));
    for (const path of ['scripts', 'format-1'])
      cpSync(join(projectRoot(), path), join(folder, path), { recursive: true });
    damage(join(folder, 'format-1/server.tar.gz'));

    const { status, stderr } = spawnSync(process.execPath, [join(folder, 'scripts/build.mjs')], { encoding: 'utf8' });

    assert.equal(status, 1);
    assert.match(stderr, /^cannot use format-1\/server\.tar\.gz: /m);
    assert.match(stderr, reason);
    assert.equal(existsSync(join(folder, 'dist/format-1')), false);
  });

function changeOneByte(archive: string): void {
  const tar = gunzipSync(readFileSync(archive));
  tar.write('K', tar.indexOf('ClassicLevel'));
  writeFileSync(archive, gzipSync(tar, { level: 0 }));
}
