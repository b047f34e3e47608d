/** A deployment made with the manual's commands: the secure cluster, continuous backup, Prometheus, Slack and an application. */
import assert from 'node:assert/strict';
import { appendFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { matchesShownOutput } from '../../helpers/shown-output.ts';
import { blockOf, servicesOf } from '../compose-page.ts';
import type { SecureCluster } from '../secure-cluster.ts';

/** The orders for which the application has recorded each event. */
export type Ledger = Readonly<Record<'accepted' | 'failed' | 'done', readonly number[]>>;

export const SHOP = 'docker compose --file test/deploy/game-day/compose.yaml';
export const ALIAS: string = blockOf('Run commands').lines[0] ?? '';
const SLACK = {
  image: 'carillon:compose',
  pull_policy: 'never',
  restart: 'unless-stopped',
  init: true,
  user: 'root',
  healthcheck: { disable: true },
  entrypoint: ['node', '/slack.mjs'],
  volumes: ['./test/deploy/game-day/slack.mjs:/slack.mjs:ro', '~/shop:/shop'],
};
/** The application keeps working, so counts differ from the manual's. */
const COUNTS = /(?<![\w:.-])\d[\d,]*(?= )|(?<=run|failure|job|attempt)s/g;

export class Deployment {
  readonly cluster: SecureCluster;
  readonly blocksRun: Set<string> = new Set();

  constructor(cluster: SecureCluster) {
    this.cluster = cluster;
  }

  async start(): Promise<void> {
    await this.shell('git checkout --force HEAD; mkdir ~/shop; touch ~/shop/ledger ~/shop/slack.jsonl');
    await this.cluster.override({ ...servicesOf('Continuous backup'), slack: SLACK });
    await this.runBlock('Start the cluster');
    await this.cluster.signIn();
    await this.runBlock('Backup and restore');
    await this.shell(`carillon notification add ops --slack http://slack/ops
      docker compose run --rm -T secrets show ca >~/shop/ca.pem
      docker compose run --rm -T cli token create shop --role operator --jobs mail >~/shop/token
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
    const lines = (await readFile(join(this.cluster.home, 'shop', 'ledger'), 'utf8')).split('\n');
    const orders = (event: string) =>
      lines.flatMap((line) => (line.startsWith(event) ? Number(line.split(' ')[1]) : []));
    return { accepted: orders('accepted'), failed: orders('failed'), done: orders('done') };
  }

  async remove(): Promise<void> {
    try {
      await this.shell(`${SHOP} down --timeout 1`);
    } finally {
      await this.cluster.remove();
    }
  }
}
