/** Runs imported jobs on a node whose own defaults would change their meaning. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { carillon } from '../cli/cli.ts';
import { EXAMPLES, importExample, SECRET, SITE } from '../cli/import/behaviours.ts';
import { KubernetesWorld } from '../executors/clients/kubernetes/world.ts';
import { type DevNode, startDevNode, temporaryDirectory } from '../helpers/dev-node.ts';

const kubernetes = new KubernetesWorld();
const site = createServer(({ url, method, headers }, response) => {
  if (url === '/moved') response.writeHead(302, { location: '/' }).end();
  else response.writeHead(500).end(`${method} by ${headers['user-agent']} failed`);
});
let node: DevNode;

before(async () => {
  await Promise.all([kubernetes.start(), once(site.listen(0, '127.0.0.1'), 'listening')]);
  const environment = { KUBECONFIG: kubernetes.kubeconfig, REGION: 'eu' };
  node = await startDevNode({ environment });
  await cli(['secret', 'set', SECRET.name], SECRET.value);
});
after(async () => {
  site.close();
  await node.stop();
  await kubernetes.close();
});

async function cli(args: readonly string[], input = '') {
  const result = await carillon(args, { env: { CARILLON_URL: node.url }, input });
  assert.equal(result.code, 0, `${args.join(' ')}: ${result.out}${result.error}`);
  return result;
}

for (const [source, examples] of EXAMPLES)
  for (const [index, { output, ...example }] of examples.entries()) {
    if (output === undefined) continue;
    test(`${source} example ${index} (${example.subject}) runs as the manual says`, async () => {
      const name = `${source}-${index}`;
      const file = (await importExample(source, example)).out
        .replace(/^name: .*/m, `name: ${name}`)
        .replace(SITE, `http://127.0.0.1:${(site.address() as AddressInfo).port}`);
      await cli(['apply', '-f', '-'], file);

      const { out } = await cli(['job', 'run', name]);

      assert.match(out, output);
      const { body } = await node.call('GET', `/v1/jobs/${name}`);
      assert.partialDeepStrictEqual(body, example.stored ?? {});
      for (const [field, value] of Object.entries(example.fields ?? {}))
        if (value === undefined) assert.equal(body[field] ?? null, null, field);
    });
  }

test('an iCalendar file that has run out is applied with a warning, and a backfill skips its days or warns', async () => {
  const folder = await temporaryDirectory();
  // More closed days than a calendar holds.
  const event = 'BEGIN:VEVENT\nDTSTART:20000101\nRRULE:FREQ=DAILY;INTERVAL=2;UNTIL=20200101\nEND:VEVENT';
  await writeFile(join(folder, 'days.ics'), `BEGIN:VCALENDAR\n${event}\nEND:VCALENDAR\n`);
  const job = { name: 'books', schedule: '0 9 * * *', timezone: 'Asia/Tokyo', command: 'true', calendars: ['days'] };
  await writeFile(
    join(folder, 'all.json'),
    JSON.stringify([{ kind: 'calendar', name: 'days', file: 'days.ics' }, job]),
  );
  const backfill = (year: number) =>
    cli(['job', 'backfill', 'books', '--from', `${year}-03-01`, '--to', `${year}-03-05`, '--dry-run']);

  const applied = await cli(['apply', '-f', folder]);
  const put = await cli(['calendar', 'put', 'days', join(folder, 'days.ics')]);
  await cli(['plan', '-f', folder]);
  const [kept, dropped] = [await backfill(2019), await backfill(2001)];

  assert.match(applied.error, /calendar days has no dates after 2019-12-31/);
  assert.match(put.error, /calendar days ended on 2019-12-31/);
  assert.match(kept.error, /to backfill: 2 times/);
  assert.doesNotMatch(kept.error, /omits its dates/);
  assert.match(dropped.error, /calendar days omits its dates before 2009-01-\d\d.*to backfill: 4 times/s);
});
