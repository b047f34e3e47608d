/** The image's entry point, with stand-ins for the programs that need root or would change this machine. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { projectRoot } from '../helpers/project-root.ts';

const STAND_INS = {
  id: 'case "$*" in -u) echo "$START_UID" ;; *) echo 1000 ;; esac',
  stat: '[ -e "$3" ] && echo "$DATA_UID"',
  setpriv: `while [ "\${1#--}" != "$1" ]; do case $1 in --reuid=*) export NODE_USER=\${1#*=} ;; --ambient-caps=*) export CAPS=yes ;; esac; shift; done; exec "$@"`,
  carillon: `echo "node=\${NODE_USER:-unchanged} jobs=\${CARILLON_JOB_USER:-} capabilities=\${CAPS:-no}"; : >"$CARILLON_DATA_DIR/node.json"`,
  chgrp: ':',
  chmod: ':',
};
const ISOLATED = 'node=node jobs=job capabilities=yes';
const SHARED = 'node=node jobs= capabilities=no';

async function createContainer(isFromEarlierImage = false) {
  const [bin, data] = [await temporaryDirectory(), await temporaryDirectory()];
  for (const [name, script] of Object.entries(STAND_INS))
    await writeFile(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o700 });
  if (isFromEarlierImage) await writeFile(join(data, 'node.json'), '');
  const base = { PATH: `${bin}:/usr/bin:/bin`, CARILLON_DATA_DIR: data, START_UID: '0', DATA_UID: '1000' };
  return async (command: string, environment: Readonly<Record<string, string>> = {}): Promise<string> => {
    const args = [join(projectRoot(), 'deploy/entrypoint.sh'), command];
    return (await promisify(execFile)('/bin/sh', args, { env: { ...base, ...environment } })).stdout.trim();
  };
}

test('the image isolates the jobs of a new server or agent, also after a restart', async () => {
  for (const command of ['server', 'agent']) {
    const start = await createContainer();

    assert.deepEqual([await start(command), await start(command)], [ISOLATED, ISOLATED]);
  }
  assert.doesNotMatch(await readFile(join(projectRoot(), 'deploy/Dockerfile'), 'utf8'), /^USER /m);
});

test('a data directory from an earlier image keeps its user until CARILLON_JOB_USER is set', async () => {
  const start = await createContainer(true);

  assert.equal(await start('server'), SHARED);
  assert.equal(await start('server', { DATA_UID: '0' }), 'node=unchanged jobs= capabilities=no');
  assert.equal(await start('server', { CARILLON_JOB_USER: 'job' }), ISOLATED);
});

test('dev, and a node whose job user is its own, run as `node` without capabilities', async () => {
  const own = { CARILLON_JOB_USER: 'node' };

  assert.equal(await (await createContainer())('dev'), SHARED);
  assert.equal(await (await createContainer())('agent', own), 'node=node jobs=node capabilities=no');
  assert.equal(await (await createContainer())('agent', { START_UID: '1000' }), 'node=unchanged jobs= capabilities=no');
});
