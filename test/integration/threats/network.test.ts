/** What someone on the network between the nodes can see and do. The machines and their network belong to this test. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { account } from '../../../src/startup/nats-logins.ts';
import { deriveApiToken } from '../../../src/startup/secret-bytes.ts';
import { until } from '../../helpers/dev-node.ts';
import { Machines, machinesSkipReason, type RunningCommand } from '../../helpers/machines.ts';

const hasTcpdump = spawnSync('tcpdump', ['--version']).status === 0;
const skip = machinesSkipReason() ?? (!hasTcpdump && 'tcpdump is not installed');

const SERVERS = ['s1', 's2', 's3'];
const READY_PATTERN = /is up\n/;
const TOKEN = 'export CARILLON_TOKEN=$(carillon cluster token key)';
const PINNED = 'export CARILLON_URL=https://s1:8080 CARILLON_CA_PIN=$(carillon cluster ca --pin key)';
/** The job prints its words in capitals, so that its output differs from its command. */
const [COMMAND, SECRET] = ['the-words-of-a-job', 'the-value-of-a-secret'];

test('with encryption off, plain text is visible on the network', { skip }, async (t) => {
  const { machines, visible } = await captureCluster('--encryption off', 'export CARILLON_URL=http://s1:8080');

  await t.test('a packet capture shows the command, output, secret, token and NATS passwords', async () => {
    assert.deepEqual(visible, ['command', 'output', 'secret', 'token', 'node password', 'route password']);
  });

  await t.test('the API still offers HTTPS with cluster encryption off', async () => {
    assert.match(await machines.run('a1', `${TOKEN}; ${PINNED}; carillon job list`), /words/);
  });

  await t.test('a server without TLS cannot downgrade a node that requires encryption', async () => {
    const flags = '--cluster-key-file key --encryption required --node-name a2 --data-dir a2';
    const agent = machines.spawn('a1', `carillon agent --join s1 ${flags}`);

    await agent.prints(/s1:4280: it offers no TLS, which this node requires/);

    assert.doesNotMatch(agent.text(), /connected to NATS/);
  });
});

test('with default settings, the network reveals nothing', { skip }, async (t) => {
  const flags = '--other-cluster-key-file other';
  const { machines, nodes, visible } = await captureCluster(flags, PINNED);
  const assertRefused = (line: string, reason: RegExp) =>
    assert.rejects(machines.run('a1', `${TOKEN}; ${line}`), reason);

  await t.test('someone on the network cannot read a command, output, secret, token or NATS password', () => {
    assert.deepEqual(visible, []);
  });

  await t.test('another machine cannot use the API over plain HTTP, except for probes', async () => {
    await assertRefused('carillon job list --url http://s1:8080', /this node speaks HTTPS/);
    const probe = `${process.execPath} -e "fetch('http://s1:8080/livez').then(({ status }) => console.log('is ' + status))"`;
    assert.match(await machines.run('a1', probe), /is 200/);
    assert.match(await machines.run('s1', `${TOKEN}; carillon job list`), /words/);
  });

  await t.test('the command line refuses a server without the pinned or a trusted CA', async () => {
    const foreign = '--ca-pin $(carillon cluster ca --pin foreign)';
    await assertRefused(
      `carillon job list --url https://s1:8080 ${foreign}`,
      /s1:8080 has another CA than the pinned one/,
    );
    await assertRefused('carillon job list --url https://s1:8080', /untrusted CA.*--ca-pin.*carillon cluster ca --pin/);
    const overNats = 'carillon job list --cluster carillon --url nats://client:$CARILLON_TOKEN@s2:4280';
    assert.match(await machines.run('a1', `${TOKEN}; ${PINNED}; ${overNats}`), /words/);
    const trusted = 'carillon cluster ca key >ca.pem; SSL_CERT_FILE=ca.pem carillon job list --url https://s2:8080';
    assert.match(await machines.run('a1', `${TOKEN}; ${trusted}`), /words/);
  });

  await t.test('a server of another CA cannot obtain the password of a node', async () => {
    const foreignKeyFlags = '--cluster-key-file foreign --encryption required --node-name a2 --data-dir a2';
    const agent = machines.spawn('a1', `carillon agent --join s1 ${foreignKeyFlags}`);

    await agent.prints(/s1:4280: its certificate is signed by an untrusted CA/);

    await agent.kill();
    assert.doesNotMatch(nodes.get('s1')?.text() ?? '', /cid:\d+ - authentication error - User \\"node-/);
  });

  await t.test('during a key rotation, servers with certificates of both CAs stay connected', async () => {
    await nodes.get('s3')?.kill();
    const swappedKeyFlags = '--cluster-key-file other --other-cluster-key-file key --encryption required';
    await machines.spawn('s3', `carillon server --join s1 --slots 0 ${swappedKeyFlags}`).prints(READY_PATTERN);

    const pins = '$(carillon cluster ca --pin key),$(carillon cluster ca --pin other)';
    const atS3 = `export CARILLON_URL=https://s3:8080 CARILLON_CA_PIN=${pins} ${TOKEN.slice(7).replace('key', 'other')}`;
    await untilPrints(machines, `${atS3}; carillon cluster status --json`, /"links":\{"status":"ok"/);
    await untilPrints(machines, `${atS3}; carillon job run words`, new RegExp(COMMAND.toUpperCase()));
  });
});

/** Starts three servers and an agent, runs a job from the agent's machine, and reports what all packets reveal. */
async function captureCluster(flags: string, connect: string) {
  const machines = await Machines.start([...SERVERS, 'a1']);
  const keys = 'for name in key other foreign; do carillon cluster key $name >/dev/null; done';
  const folder = (await machines.run('s1', `${keys}; pwd`)).trim();
  // Every packet has a server at one end. The filter drops only non-TCP background traffic.
  const captures = SERVERS.map((name) =>
    machines.spawn(name, `tcpdump -i wire -Z root -U --immediate-mode -w - tcp >${name}.pcap`),
  );
  for (const capture of captures) await capture.prints(/listening on wire/);
  const nodes = new Map<string, RunningCommand>();
  const common = `--join s1 --cluster-key-file key ${flags}`;
  for (const name of SERVERS) nodes.set(name, machines.spawn(name, `carillon server ${common} --slots 0`));
  nodes.set('a1', machines.spawn('a1', `carillon agent ${common}`));
  for (const node of nodes.values()) await node.prints(READY_PATTERN);

  const job = `--name words --schedule @manually --env PASSWORD=secret:db --command 'echo ${COMMAND} | tr a-z A-Z'`;
  const steps = [`printf %s ${SECRET} | carillon secret set db`, `carillon job put ${job}`, 'carillon job run words'];
  await untilPrints(machines, `${TOKEN}; ${connect}; ${steps.join(' && ')}`, new RegExp(COMMAND.toUpperCase()));
  const status = `${TOKEN}; ${connect}; carillon cluster status --json`;
  await untilPrints(machines, status, /"links":\{"status":"ok"/).catch(async (error) => {
    const routes = await Promise.all(SERVERS.map((name) => machines.run(name, 'ss -tn sport 6280 or dport 6280')));
    assert.fail([error.message, ...routes, ...[...nodes.values()].map((node) => node.text())].join('\n'));
  });
  await Promise.all(captures.map((capture) => capture.kill()));

  for (const port of [4280, 6280, 8080])
    assert.match(
      await machines.run('s1', `tcpdump -Z root -nr - -c 1 port ${port} and greater 200 <s1.pcap`),
      /length \d+/,
    );
  const packets = Buffer.concat(await Promise.all(SERVERS.map((name) => readFile(join(folder, `${name}.pcap`)))));
  const key = Buffer.from((await readFile(join(folder, 'key'), 'utf8')).trim());
  const sensitiveValues = {
    command: COMMAND,
    output: COMMAND.toUpperCase(),
    secret: SECRET,
    token: deriveApiToken(key),
    'node password': account('node', key).password,
    'route password': account('route', key).password,
  };
  const visible = Object.entries(sensitiveValues).flatMap(([description, text]) =>
    packets.includes(text) ? [description] : [],
  );
  return { machines, nodes, visible };
}

/** Repeats the commands, which fail while a new cluster has no leader or its agent has no session. */
async function untilPrints(machines: Machines, line: string, pattern: RegExp): Promise<void> {
  let last = '';
  const prints = async (): Promise<true | undefined> => {
    last = await machines.run('a1', line).catch(String);
    return pattern.test(last) || undefined;
  };
  await until(`the commands print ${pattern}`, prints, 120_000).catch((cause: unknown) => {
    throw new Error(last, { cause });
  });
}
