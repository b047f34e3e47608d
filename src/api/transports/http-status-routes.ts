/** HTTP routes outside the operation table: probes, metrics and the node summary at `/v1`. */

import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { Clock } from '../../base/clock.ts';
import { CodedError } from '../../base/errors.ts';
import type { Log, Metrics } from '../../base/telemetry.ts';
import { tagsOfNode } from '../../jobs/placement/placement.ts';
import type { HealthView } from '../backend.ts';
import { restoreChecks } from '../health-checks.ts';
import { type ApiContext, isPresent, type Query } from '../request.ts';
import { acceptsGzip } from './accept-encoding.ts';

interface ProbeBackend {
  health(): Promise<Pick<HealthView, 'checks'>>;
  /** Metrics of all threads of this node, in Prometheus text format. */
  metrics(): Promise<string>;
}

export interface ProbeContext {
  readonly backend: ProbeBackend;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

/** For supervisors and load balancers, which have no token. */
export const OPEN_PATHS: ReadonlySet<string> = new Set(['/livez', '/readyz']);

export function addStatusRoutes(
  instance: FastifyInstance,
  options: { readonly context: ApiContext; readonly nodeName: string; readonly version: string },
): void {
  const { backend } = options.context;
  addProbes(instance, backend, options.context.restoreGate);

  const page = async ({ rights }: FastifyRequest) => {
    if (rights?.role === 'metrics')
      throw new CodedError('forbidden', 'a token with the role metrics can only read /metrics');
    const members = (await backend.cluster.members()).items;
    const own = members.find((view) => view.name === options.nodeName);
    const left = members.filter((view) => !view.isAlive && view.hasLeft).length;
    const failed = members.filter((view) => !view.isAlive).length - left;
    return {
      agent: { name: options.nodeName, version: options.version },
      serf: { members: String(members.length), failed: String(failed), left: String(left), health_score: '0' },
      tags: own === undefined ? {} : tagsOfNode(own),
    };
  };
  instance.get('/v1', page);
  instance.get('/v1/', page);
}

export function addProbes(
  instance: FastifyInstance,
  backend: ProbeBackend,
  restoreGate?: ApiContext['restoreGate'],
): void {
  // Responding at all proves liveness; /readyz reports the rest.
  instance.get('/livez', (_request, reply) => reply.type(TEXT).send('ok'));

  instance.get('/readyz', async (request, reply) => {
    const health = await backend.health();
    const isReady = health.checks.every((check) => check.isOk);
    const isVerbose = isPresent(request.query as Query, 'verbose');
    const checks = isVerbose ? [...health.checks, ...(await restoreChecks(restoreGate))] : health.checks;
    return reply
      .code(isReady ? 200 : 503)
      .type(TEXT)
      .send(isVerbose || !isReady ? readyText({ checks }, isReady) : 'ok');
  });

  instance.get('/metrics', async ({ rights, headers }, reply) => {
    // Metrics contain the names of all jobs.
    if (rights?.token?.value.limits !== undefined)
      throw new CodedError(
        'forbidden',
        'metrics cover all jobs, but this token is restricted to some: use an unrestricted token',
      );
    const text = await backend.metrics();
    reply.type(METRICS).header('Vary', 'Accept-Encoding');
    if (!acceptsGzip(headers['accept-encoding'])) return reply.send(text);
    const compressed = await promisify(gzip)(text);
    return reply.header('Content-Encoding', 'gzip').send(compressed);
  });
}

function readyText(health: Pick<HealthView, 'checks'>, isReady: boolean): string {
  const lines = health.checks.map((check) => {
    const detail = check.detail === '' ? '' : `: ${check.detail}`;
    return `[${check.isOk ? '+' : '-'}] ${check.name} ${check.isOk ? 'ok' : 'failed'}${detail}`;
  });
  return `${lines.join('\n')}\n${isReady ? 'ready' : 'not ready'}\n`;
}

const TEXT = 'text/plain; charset=utf-8';
const METRICS = 'text/plain; version=0.0.4; charset=utf-8';
