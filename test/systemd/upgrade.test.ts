/** An upgrade from the package of the latest release. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';
import { LATEST_RELEASE } from '../helpers/released-build.ts';
import { CACHE } from './lab/base-system.ts';
import { finishLongJob, hasCleanedUp, MARKER_DIR, singleServer, startLongJob } from './single-server.ts';

const COMMIT = process.env['CARILLON_UPGRADE_FROM'] ?? LATEST_RELEASE;
const BUILD = `
git clone --quiet --no-checkout "$0" .
git checkout --quiet "$1"
npm ci --no-audit --no-fund
XZ_OPT=-0 DPKG_DEB_COMPRESSOR_TYPE=none npm run package
mv .build/package/*.deb "$2.new"
mv "$2.new" "$2"`;

test("an upgrade keeps a running job, the data, the working directory and the jobs' user, and the next reboot is graceful", async (t) => {
  const machine = await singleServer(t, { 'drain-timeout': '1s' }, await releasedPackage());
  const before = await machine.run('carillon --version');
  await machine.run('carillon job put --name where --schedule @manually --command "pwd; id -un"');
  const where = await machine.run('carillon job run where');
  const run = await startLongJob(machine, 'long');

  await machine.install();

  await machine.until('carillon health');
  const version = await machine.run('carillon --version');
  assert.notEqual(version, before);
  await machine.until(`carillon cluster members | grep -F ${version}`);
  assert.match(await finishLongJob(machine, 'long', run), /finished/);
  assert.equal(await machine.run(`cat ${MARKER_DIR}/long.starts`), 'started');
  const place = /^\/.*\ncarillon-job$/m;
  assert.equal(
    place.exec(await machine.run('carillon job run where'))?.[0],
    place.exec(where)?.[0] ?? assert.fail(where),
  );

  await startLongJob(machine, 'next');
  await machine.reboot();

  assert.ok(await hasCleanedUp(machine, 'next'));
  await machine.until('carillon health');
});

/** Builds the released package once, with that commit's own scripts. */
async function releasedPackage(): Promise<string> {
  const file = join(CACHE, `carillon-${COMMIT}.deb`);
  if (existsSync(file)) return file;
  await mkdir(CACHE, { recursive: true });
  const options = { cwd: await temporaryDirectory(), maxBuffer: 2 ** 26 };
  await promisify(execFile)('sh', ['-ec', BUILD, projectRoot(), COMMIT, file], options);
  return file;
}
