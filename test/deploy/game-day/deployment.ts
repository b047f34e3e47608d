/** A deployment made with the manual's commands: the secure cluster, continuous backup, Prometheus, Slack and an application. */
import assert from 'node:assert/strict';
import { appendFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { until } from '../../helpers/dev-node.ts';
import { projectRoot } from '../../helpers/project-root.ts';
import { matchesShownOutput } from '../../helpers/shown-output.ts';
import { blockOf, servicesOf } from '../compose-page.ts';
import { type SecureCluster, WAIT_MS } from '../secure-cluster.ts';
import { balance, type Ledger } from './ledger.ts';

export const SHOP = 'docker compose --file test/deploy/game-day/compose.yaml';
export const ALIAS: string = blockOf('Run commands').lines[0] ?? '';
/** The application keeps working, so counts differ from the manual's. */
const COUNTS = /(?<![\w:.-])\d[\d,]*(?= )|(?<=run|failure|job|attempt)s/g;

export class Deployment {
  readonly cluster: SecureCluster;
  readonly blocksRun: Set<string> = new Set();

  constructor(cluster: SecureCluster) {
    this.cluster = cluster;
  }

  /** Starts the cluster and the application of a commit. The tag `latest` marks the last commit. */
  async start(commit = 'latest'): Promise<void> {
    await this.cluster.checkOut(commit, 'latest');
    await this.shell('mkdir ~/shop; touch ~/shop/ledger ~/shop/slack.jsonl');
    const standIns = { slack: standIn('slack.mjs'), db: standIn('database.mjs') };
    await this.cluster.override({ ...servicesOf('Continuous backup'), ...standIns });
    await this.runBlock('Start the cluster');
    await this.cluster.signIn();
    await this.runBlock('Backup and restore');
    await this.shell(`carillon notification add ops --slack http://slack/ops
      docker compose run --rm -T secrets show ca >~/shop/ca.pem
      docker compose run --rm -T cli token create shop --role operator --jobs mail --jobs catalog >~/shop/token
      ${SHOP} up --detach`);
  }

  /** Runs commands as an operator would. Returns stdout and stderr together, and appends them to `~/transcript`. */
  async shell(script: string): Promise<string> {
    const output = await this.cluster
      .shell(`export COMPOSE_PROGRESS=quiet; exec 2>&1\n${ALIAS}\n${script}`)
      .catch((error: { stdout?: string }) => assert.fail(`${script} failed:\n${error.stdout}`));
    await appendFile(join(this.cluster.home, 'transcript'), `$ ${script}\n${output}\n`);
    return output;
  }

  /** Runs a block of docs/compose.md, and checks the output that it shows. */
  async runBlock(heading: string, index = 0): Promise<string> {
    const { lines, outputs } = blockOf(heading, index);
    this.blocksRun.add(`${heading} ${index}`);
    let all = '';
    for (const [number, line] of lines.entries()) {
      if (line === '') continue;
      const printed = await this.shell(line);
      const shown = outputs.find(({ start }) => start === number)?.text ?? '…';
      assert.ok(matchesShownOutput(shown, printed, COUNTS), `${line} printed:\n${printed}`);
      all += printed;
    }
    return all;
  }

  async ledger(): Promise<Ledger> {
    return balance(await readFile(join(this.cluster.home, 'shop', 'ledger'), 'utf8'));
  }

  async untilAccepted(moreOrders: number): Promise<void> {
    const count = async () => (await this.ledger()).orders.accepted.length;
    const wanted = (await count()) + moreOrders;
    await until(`${wanted} orders are accepted`, async () => (await count()) >= wanted || undefined, WAIT_MS);
  }

  /** The steps of the manual that follow the start of the empty servers. */
  async restoreAndCatchUp(): Promise<void> {
    for (const index of [1, 2]) await this.runBlock('Restore a lost cluster', index);
    await this.cluster.untilAllOnline();
    await this.runBlock('Restore a lost cluster', 3);
  }

  async retryFailures(queue: string): Promise<void> {
    const failures = await this.cluster.list(`/v1/queues/${queue}/failures`);
    if (failures.length > 0) await this.shell(`carillon queue retry ${queue} --all`);
  }

  async remove(): Promise<void> {
    try {
      await this.shell(`${SHOP} down --timeout 1`);
    } finally {
      await this.cluster.remove();
    }
  }
}

/** A Compose service that runs a program of this folder, whichever commit the clone has checked out. */
function standIn(program: string): object {
  return {
    image: 'carillon:compose',
    pull_policy: 'never',
    restart: 'unless-stopped',
    init: true,
    user: 'root',
    healthcheck: { disable: true },
    entrypoint: ['node', `/${program}`],
    volumes: [`${join(projectRoot(), 'test/deploy/game-day', program)}:/${program}:ro`, '~/shop:/shop'],
  };
}
