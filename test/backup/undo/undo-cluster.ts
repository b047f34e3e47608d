/** The real command line against three servers with a continuous backup, on a virtual clock. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rename } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import type { ListedRun } from '../../../src/api/runs/schemas.ts';
import { at, type Reply } from '../../api/http-transport.ts';
import { carillon } from '../../cli/cli.ts';
import { temporaryDirectory } from '../../helpers/dev-node.ts';
import { CLUSTER_UUID } from '../../sim/runtime/members.ts';
import { ArchivedCluster } from '../archive/archived-cluster.ts';

export const QUEUE = { command: 'true', retries: 0 };

export class UndoCluster {
  /** The payloads that attempts have received, in the order of their starts. */
  readonly started: string[] = [];
  /** How long an attempt takes. */
  runMs = 10;
  readonly archived: ArchivedCluster;
  readonly #url: string;

  private constructor(archived: ArchivedCluster, url: string) {
    this.archived = archived;
    this.#url = url;
    archived.cluster.fateOf = ({ config }) => {
      const payload = Buffer.from(String(config['payload']), 'base64').toString();
      this.started.push(/work-\w+/.exec(payload)?.[0] ?? payload);
      return { runMs: this.runMs, outcome: 'succeeded', outputBytes: 0 };
    };
  }

  /** The cluster has had a failover, and has the queue `mail`. */
  static async start(t: TestContext): Promise<UndoCluster> {
    const archived = await ArchivedCluster.start(t, { moreServers: 2 });
    const server = createServer(async (request, response) => {
      const { method = '', url = '', headers } = request;
      const body = await buffer(request);
      Object.assign(archived.cluster.context, { archiveLocation: archived.folder, clusterUuid: CLUSTER_UUID });
      const [reply = assert.fail()] = await archived.cluster.send([
        { method, url, headers: headers as Record<string, string>, ...(body.length > 0 && { body }) },
      ]);
      await archived.tick();
      response.writeHead(reply.status, reply.headers as Record<string, string>).end(reply.text);
    }).listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    const cluster = new UndoCluster(archived, `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    await cluster.call('DELETE', 'jobs/mail');
    await cluster.failOver();
    await cluster.call('PUT', 'queues/mail', QUEUE);
    return cluster;
  }

  async call(method: string, path: string, body?: unknown, headers: Record<string, string> = {}): Promise<Reply> {
    await this.archived.cluster.runFor(20);
    const [reply] = await this.archived.cluster.send([{ method, url: `/v1/${path}`, body, headers }]);
    return reply ?? assert.fail();
  }

  /** Returns the IDs. */
  async enqueue(...runs: readonly object[]): Promise<string[]> {
    const { json, text } = await this.call('POST', 'jobs/mail/runs', { runs });
    assert.equal(at(json, 'refused'), 0, text);
    return runs.map((_run, position) => String(at(json, `runs.${position}.id`)));
  }

  /** Returns the exit code, and both outputs as one text. */
  async attempt(line: string): Promise<{ code: number | null; text: string }> {
    await this.archived.cluster.runFor(20);
    await this.archived.tick(2);
    const { code, out, error } = await carillon(line.split(' '), {
      env: { CARILLON_URL: this.#url },
      skipsPauses: true,
    });
    return { code, text: out + error };
  }

  async cli(line: string): Promise<string> {
    const { code, text } = await this.attempt(line);
    assert.equal(code, 0, `${line}\n${text}`);
    return text;
  }

  /** The present, as a value of `--as-of`. */
  get now(): string {
    return `entry:${this.archived.cluster.state.meta.appliedIndex}`;
  }

  /** Returns the path of an ordinary backup. In the store, it would let retention shorten the archive. */
  async backUp(): Promise<string> {
    const file = join(await temporaryDirectory(), 'backup.gz');
    await rename(join(this.archived.folder, await this.archived.takeScheduled()), file);
    return file;
  }

  async failOver(): Promise<void> {
    await this.archived.tick();
    await this.archived.cluster.failOver();
    await this.#resumeArchive();
  }

  async restart(): Promise<void> {
    const { cluster } = this.archived;
    await this.archived.tick();
    for (const server of cluster.servers) cluster.crash(server);
    await cluster.start();
    await this.#resumeArchive();
  }

  async #resumeArchive(): Promise<void> {
    this.archived.archiver = this.archived.newArchiver();
    await this.archived.cluster.runFor(8_000);
    await this.archived.tick(3);
  }

  /** Starts all waiting and delayed runs, and returns `started` once they have ended. */
  async drain(): Promise<readonly string[]> {
    await this.call('POST', 'jobs/mail/resume');
    await this.cli('run now --job mail --all');
    for (let seconds = 0; (await this.runs('active')).length > 0; seconds += 1) {
      assert.ok(seconds < 300, 'the queue does not drain');
      await this.archived.cluster.runFor(1_000);
    }
    return this.started;
  }

  async runs(phase: string): Promise<ListedRun[]> {
    const { json, text } = await this.call('GET', `runs?job=mail&phase=${phase}&limit=1000&consistent=true`);
    return (at(json, 'items') as ListedRun[] | undefined) ?? assert.fail(text);
  }
}

/** Returns the arguments of the first printed command that starts with these words. */
export function printed(text: string, words: string): string {
  return new RegExp(`: carillon (${words} .*)`).exec(text)?.[1] ?? assert.fail(text);
}
