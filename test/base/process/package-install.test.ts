import assert from 'node:assert/strict';
import { test } from 'node:test';
import { installCommand } from '../../../src/base/process/system-packages.ts';

const cases: readonly (readonly [folder: string, command: string])[] = [
  ['/usr/local/lib/node_modules/carillon', 'npm install --global --prefix /usr/local amqplib'],
  ['/lib/node_modules/carillon', 'npm install --global --prefix / amqplib'],
  ['/srv/jobs/node_modules/carillon', 'npm install --prefix /srv/jobs amqplib'],
  ['/srv/checkout', 'npm install amqplib'],
];
for (const [folder, command] of cases) {
  test(`for Carillon in ${folder}, the install command is ${command}`, () => {
    assert.equal(installCommand('amqplib', `${folder}/dist/src/executors/clients/client-call.worker.js`), command);
  });
}
