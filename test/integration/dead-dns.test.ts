/** Runs itself again in network and mount namespaces, with a name server that ignores names containing `dead`. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { machinesSkipReason } from '../helpers/machines.ts';

const DEAD_NAMES = 50;
const FILES = {
  'resolv.conf': 'nameserver 127.0.0.1\nsearch corp.test\noptions ndots:2 timeout:30 attempts:5\n',
  'nsswitch.conf': 'hosts: files dns\n',
  hosts: '127.0.0.1 localhost dead-but-listed\n::1 six\n',
  'lookups.mjs': `
    import { lookup } from 'node:dns/promises';
    export default async () => {
      for (let n = 0; n < ${DEAD_NAMES}; n += 1) fetch('http://dead-function' + n).catch(() => {});
      await fetch('http://shop');
      return [await lookup('six'), await lookup('shop', { all: true }), await lookup('typo').catch(({ code }) => code)];
    };`,
};
const ENTER = `
ip link set lo up
for file in resolv.conf nsswitch.conf hosts; do mount --bind "$DNS_FILES/$file" "/etc/$file"; done
exec "$@"`;

test('dead host names delay no other job or notification', { skip: machinesSkipReason() }, async (t) => {
  const { DNS_FILES, NODE_TEST_CONTEXT: _context, ...env } = process.env;
  if (DNS_FILES !== undefined) return await runInside(t, DNS_FILES);
  const directory = await temporaryDirectory();
  for (const [name, text] of Object.entries(FILES)) await writeFile(join(directory, name), text);

  const flags = [...(process.getuid?.() === 0 ? [] : ['--map-root-user']), '--net', '--mount'];
  const command = ['sh', '-ec', ENTER, 'sh', process.execPath, fileURLToPath(import.meta.url)];
  const { status, stdout, stderr } = spawnSync('unshare', [...flags, ...command], {
    env: { ...env, DNS_FILES: directory },
    encoding: 'utf8',
  });

  assert.equal(status, 0, stdout + stderr);
  assert.match(stdout, /pass 1\b/);
});

async function runInside(t: TestContext, directory: string): Promise<void> {
  const ignored = startNameServer(t);
  const web = createServer((_request, response) => response.end('ok')).listen(80);
  const node = await startDevNode({
    args: ['--slots', '100', '--functions-dir', directory],
    environment: { PASSWORD: 'private' },
  });
  t.after(() => node.stop('SIGKILL').finally(() => web.close()));
  const put = (name: string, executor: string, config: object, query = '') =>
    node.call('POST', `/v1/jobs${query}`, { body: { name, schedule: '@manually', executor, executor_config: config } });
  const run = async (name: string, executor: string, config: object) => {
    await put(name, executor, config);
    await node.call('POST', `/v1/jobs/${name}/run`, { body: {} });
    return (await node.call('GET', `/v1/jobs/${name}/executions`)).items[0] ?? {};
  };
  for (let n = 0; n < DEAD_NAMES; n += 1)
    await put(`dead${n}`, 'http', { method: 'POST', url: `http://dead${n}` }, '?runoncreate');
  await until('all dead names are being looked up', async () => ignored.size >= DEAD_NAMES || undefined);

  const children = (await readFile(`/proc/${node.pid}/task/${node.pid}/children`, 'utf8')).trim().split(' ');
  const environments = await Promise.all(children.map((pid) => readFile(`/proc/${pid}/environ`, 'utf8')));
  const helpers = environments.filter((text) => text.includes('UV_THREADPOOL_SIZE'));
  assert.deepEqual(
    helpers.map((text) => text.includes('PASSWORD')),
    [false],
  );
  for (const host of ['shop.corp.test', 'shop', 'shop.eu', 'localhost', 'dead-but-listed', 'typo']) {
    const { output } = await run(host.replaceAll('.', '-'), 'http', { method: 'POST', url: `http://${host}` });
    assert.match(String(output), host === 'typo' ? /ENOTFOUND typo/ : /^ok$/, host);
  }
  const notified = await node.cli('notification', 'add', 'ops', '--webhook', 'http://shop/hook');
  const { result, output } = await run('function', 'function', { module: 'lookups.mjs' });

  assert.equal(notified.code, 0, notified.error);
  const expected = [{ address: '::1', family: 6 }, [{ address: '127.0.0.1', family: 4 }], 'ENOTFOUND'];
  assert.deepEqual(result, expected, String(output));

  process.kill(Number(children[environments.indexOf(helpers[0] ?? '')]), 'SIGKILL');
  await until(
    'the failure is logged',
    async () => /SIGKILL.*a DNS helper process failed/.test(node.log()) || undefined,
  );
}

/** Knows `shop.corp.test` and `shop.eu.corp.test`. Returns the names that it has ignored. */
function startNameServer(t: TestContext): ReadonlySet<string> {
  const ignored = new Set<string>();
  const socket = createSocket('udp4').bind(53, '127.0.0.1');
  t.after(() => void socket.close());
  socket.on('message', (query, { port, address }) => {
    const nameEnd = query.indexOf(0, 12);
    const name = query.toString('latin1', 13, nameEnd).replace(/[^\w-]/g, '.');
    if (name.includes('dead')) return void ignored.add(name);
    const isKnown = /^shop(\.eu)?\.corp\.test$/.test(name);
    const hasRecord = isKnown && query.readUInt16BE(nameEnd + 1) === 1;
    const header = Buffer.from(`818${isKnown ? 0 : 3}0001000${Number(hasRecord)}00000000`, 'hex');
    const record = Buffer.from(hasRecord ? 'c00c000100010000003c00047f000001' : '', 'hex');
    socket.send([query.subarray(0, 2), header, query.subarray(12, nameEnd + 5), record], port, address);
  });
  return ignored;
}
