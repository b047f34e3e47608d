/** Machines that form a cluster with `--join`, each started by the command that an earlier one printed. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { until } from '../helpers/dev-node.ts';
import { Machines, machinesSkipReason, type RunningCommand } from '../helpers/machines.ts';

const skipReason = machinesSkipReason();
if (skipReason !== undefined) test('each machine joins with one command', { skip: skipReason }, () => {});

const READY_PATTERN = /is up\n/;
/** Sets the clock back two hours in all threads of the process. */
const SKEWED_AGENT_COMMAND =
  "NODE_OPTIONS='--import=data:text/javascript,const{now}=Date;Date.now=()=>now()-7200000' carillon agent --join s1 --cluster-key-file key";

describe('joining a cluster', { skip: skipReason !== undefined }, () => {
  test('three servers and two agents join with one command each, in any order, also after a restart or the loss of a server', async () => {
    const machines = await Machines.start(['s1', 's2', 's3', 'a1', 'a2']);
    const keyOutput = await machines.run('s2', 'carillon cluster key key');
    const startCommand =
      keyOutput.match(/carillon server --join HOST --cluster-key-file key.*/)?.[0].replace('HOST', 's1') ?? '';

    // The first to start is neither a server nor the one that all others join.
    const a1 = machines.spawn('a1', 'carillon agent --join s1 --cluster-key-file key');
    await a1.prints(/NATS at s1:4280 is not reachable; retrying: s1:4280: nothing listens there/);
    const s2 = machines.spawn('s2', startCommand);
    const [, nextCommand = ''] = await s2.prints(/On the next machine.*type:\n {4}(carillon server .*)\n/);
    assert.equal(nextCommand, startCommand);
    await s2.prints(/waiting to form cluster carillon: found 1 of 3 servers \(s2\); s1:4280: nothing listens there/);
    const s3 = machines.spawn('s3', nextCommand);
    const s1 = machines.spawn('s1', nextCommand);
    for (const node of [s1, s2, s3, a1]) await node.prints(READY_PATTERN);

    const [, firstSteps = ''] = await s1.prints(/Begin here with:\n((?: {4}.*\n)+)/);
    const [, create = ''] = await s3.prints(/To add a machine that runs jobs:\n {4}(carillon join-token create)/);
    const created = await machines.run('s3', `CARILLON_TOKEN=$(carillon cluster token key) ${create}`);
    const [agentCommand = ''] = /carillon agent --join s1 --join-token \w+/.exec(created) ?? [];
    const a2 = machines.spawn('a2', agentCommand);
    await a2.prints(READY_PATTERN);
    const status = await machines.run('s1', firstSteps);
    assert.deepEqual(rolesIn(status), ['leader', 'voter', 'voter'], status);

    // A restarted server rejoins by itself; one that lost its disk needs an operator to replace it.
    await s3.kill();
    const s3Again = machines.spawn('s3', nextCommand);
    await s3Again.prints(READY_PATTERN);
    await s1.kill();
    // An agent that starts meanwhile shows the NATS server that it has reached.
    await a1.kill();
    const a1Again = machines.spawn('a1', 'carillon agent --join s1,s2 --cluster-key-file key');
    const [, nats = ''] = await a1Again.prints(/^ {2}NATS {3}(.*)\n/m);
    assert.match(nats, /^(s[23]|10\.78\.0\.[23]):4280$/);
    await machines.wipe('s1');
    const s1Again = machines.spawn('s1', nextCommand);
    const [, replace = ''] = await s1Again.prints(/if it is lost, run: (carillon cluster replace s1)/);
    await machines.run('s2', `export CARILLON_TOKEN=$(carillon cluster token key); ${replace}`);
    await s1Again.prints(READY_PATTERN);
    // The lost s1 counts as alive until its session expires.
    const members = await until('five nodes are alive', async () => {
      const found = await machines.run('s1', `export CARILLON_TOKEN=$(carillon cluster token key); ${LIST_COMMANDS}`);
      return aliveIn(found).join() === 'a1,a2,s1,s2,s3' ? found : undefined;
    });
    assert.match(members, /first/);

    const skewedAgent = machines.spawn('a1', `env ${SKEWED_AGENT_COMMAND} --node-name a3 --data-dir late`);
    await skewedAgent.prints(/the clock of this machine is 7\d\d\d s behind that of s\d and s\d/);
  });

  test('configuration errors are reported, and never form a second cluster', async () => {
    const machines = await Machines.start(['s1', 's2', 's3']);
    await machines.run('s1', 'carillon cluster key key && carillon cluster key >other');
    const singleServerFlags = '--cluster-key-file key --bootstrap-expect 1';
    const expectOutput = async (node: RunningCommand, pattern: RegExp) => {
      await node.prints(pattern);
      assert.doesNotMatch(node.text(), READY_PATTERN);
      await node.kill();
    };

    // It expects a one-server cluster, but joins another address.
    const s2 = machines.spawn('s2', `carillon server --join s1 ${singleServerFlags}`);
    await s2.prints(
      /waiting for a server at s1:4280, which is required to form the cluster; s1:4280: nothing listens there/,
    );
    const s1 = machines.spawn('s1', `carillon server --join s1 ${singleServerFlags}`);
    await expectOutput(
      s2,
      /found 2 servers \(s1, s2\), but --bootstrap-expect is 1: stop 1 of them or start all with 2/,
    );
    await s1.prints(READY_PATTERN);
    const lateServer = machines.spawn('s2', `carillon server --join s1 ${singleServerFlags}`);
    await expectOutput(lateServer, /cluster carillon exists \(1 server: s1\).* add it: carillon cluster add s2/);

    const server = (args: string) => machines.spawn('s3', `carillon server ${args}`);
    await expectOutput(
      server('--join s1 --cluster-key-file other'),
      /s1:4280: its certificate is signed by an untrusted CA.* the same key/,
    );
    await expectOutput(server('--join s9 --cluster-key-file key'), /s9:4280: the host name cannot be resolved/);
    await expectOutput(
      server('--join s1 --cluster-key-file key --cluster b'),
      /s1:4280: it belongs to cluster carillon/,
    );
    await expectOutput(
      server('--join s1 --cluster-key-file key --node-name s1'),
      /the name s1 is taken in cluster carillon/,
    );
    const agent = machines.spawn('s3', 'carillon agent --join s1 --cluster-key-file other --data-dir agent');
    await expectOutput(agent, /cannot join the cluster: s1:4280: its certificate is signed by an untrusted CA/);
    const second = machines.spawn('s1', 'carillon server --join s1 --cluster-key-file key --data-dir second');
    await expectOutput(second, /join: port 4280 is taken on this machine/);
  });
});

const LIST_COMMANDS = 'carillon cluster members; carillon job list';

function rolesIn(status: string): string[] {
  return [...status.matchAll(/^s\d +(\w+)/gm)].map(([, role = '']) => role).sort();
}

function aliveIn(members: string): string[] {
  return [...members.matchAll(/^([as]\d) +\w+(?: \(identity\))? +alive/gm)].map(([, name = '']) => name).sort();
}
