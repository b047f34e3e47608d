/**
 * Runs a container and waits for it to exit.
 *
 *   image there? ─► create ─► attach ─► start ─► wait ─► remove
 *                                         └ abort: stop, which is TERM and KILL
 *
 * Labels record the container's owner, so that it can be removed if this thread or its node dies first.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../base/errors.ts';
import type { CONTAINER } from '../../jobs/executor-kinds/container-kind.ts';
import type { OptionValues } from '../../jobs/options/option.ts';
import { AttemptFailure } from '../attempt-failure.ts';
import { attemptEnvironment } from '../hosts/system-environment.ts';
import { endAsReported } from '../report-text.ts';
import { isDoneWithin } from './common/abortable.ts';
import type { ClientContext } from './common/client-context.ts';
import { clusterIn, clusterOf, labelsOf } from './container/container-labels.ts';
import {
  ContainerEngine,
  copyOutput,
  type EngineResponse,
  EngineUnreachable,
  messageIn,
} from './container/system-container-engine.ts';
import { ensureImage } from './container/system-container-image.ts';
import { followProgress, prepareReport, reportIn, reportPath } from './container/system-container-report.ts';

type Options = OptionValues<typeof CONTAINER.options>;

/** How long to wait for the engine to restart. Containers can survive that. */
const ENGINE_DOWN_MS_MAX = 120_000;
const RETRY_MS = 1_000;
const OUTPUT_END_MS = 5_000;

export async function run(options: Options, context: ClientContext): Promise<unknown> {
  const engine = ContainerEngine.find();
  const labels = labelsOf(context, process.env);
  // An earlier attempt whose node died may have left a container.
  const cluster = clusterOf(process.env);
  await engine.removeAll(labels.ofTarget, (found) => clusterIn(found) === cluster);
  await ensureImage(engine, options, process.env, context.log);
  if (context.signal.aborted) throw new AttemptFailure('stopped');
  const id = await create(engine, options, context, labels.all);
  const graceSeconds = Math.max(0, Math.floor(context.call.graceMs / 1_000) - 1);
  const stop = (): void => void engine.ask('POST', `/containers/${id}/stop?t=${graceSeconds}`).catch(() => {});
  const following = followProgress(engine, id, context);
  try {
    await prepareReport(engine, id, options.volumes, context);
    const output = await attach(engine, id, context);
    expectSuccess(await engine.ask('POST', `/containers/${id}/start`), 'not started');
    context.signal.addEventListener('abort', stop);
    if (context.signal.aborted) stop();
    const exitCode = await exitCodeOf(engine, id, context, output);
    // An unreadable report must not fail finished work.
    const report = await reportIn(engine, id, context.execution).catch((error: unknown) => {
      context.log(`carillon: the report of the container cannot be read: ${messageOf(error)}`);
      return '';
    });
    return endAsReported(report, exitCode === 0 ? undefined : await failureOf(engine, id, exitCode), context.write);
  } finally {
    following.end();
    context.signal.removeEventListener('abort', stop);
    // If this fails, the node removes the container at its next start.
    await engine.remove(id).catch(() => {});
  }
}

async function failureOf(engine: ContainerEngine, id: string, exitCode: number): Promise<AttemptFailure> {
  const state = await engine.ask('GET', `/containers/${id}/json`);
  const isMemory = /"OOMKilled":\s*true/.test(state.body);
  const reason = isMemory ? 'memory limit' : `exit status ${exitCode}`;
  return new AttemptFailure(reason, '', exitCode, 'failed', undefined, isMemory ? 'memory-limit' : 'exit-status');
}

async function attach(
  engine: ContainerEngine,
  id: string,
  { write }: ClientContext,
): Promise<{ readonly end: Promise<void> }> {
  const stream = await engine.open('POST', `/containers/${id}/attach?stream=1&stdout=1&stderr=1`);
  if (stream.statusCode === 200) return { end: copyOutput(stream, write) };
  stream.resume();
  throw new AttemptFailure('not started', `container: its output cannot be read: status ${stream.statusCode}`);
}

/** Waits for the exit, even across an engine restart: https://docs.docker.com/engine/daemon/live-restore/ */
async function exitCodeOf(
  engine: ContainerEngine,
  id: string,
  context: ClientContext,
  first: { readonly end: Promise<void> },
): Promise<number> {
  let output = first;
  let downSinceMs: number | undefined;
  for (;;) {
    try {
      if (downSinceMs !== undefined) {
        output = await attach(engine, id, context);
        context.log('carillon: the container engine was unreachable, so some output may be missing');
        downSinceMs = undefined;
      }
      const { body } = expectSuccess(await engine.ask('POST', `/containers/${id}/wait`), 'lost');
      // If the container exited before reattaching, the stream never ends.
      if (output === first) await output.end;
      else await isDoneWithin(OUTPUT_END_MS, context.signal, output.end);
      return (JSON.parse(body) as { readonly StatusCode: number }).StatusCode;
    } catch (error) {
      downSinceMs ??= performance.now();
      const isTooLong = performance.now() - downSinceMs > ENGINE_DOWN_MS_MAX;
      if (!(error instanceof EngineUnreachable) || isTooLong || context.signal.aborted) throw error;
      await pause(RETRY_MS);
    }
  }
}

interface Created {
  readonly Id: string;
  readonly Warnings?: readonly string[] | null;
}

async function create(
  engine: ContainerEngine,
  options: Options,
  { call, execution, log }: ClientContext,
  labels: Readonly<Record<string, string>>,
): Promise<string> {
  const { image, command, env, volumes, entrypoint, user, cwd, network, mem_limit: memory } = options;
  const { CARILLON_NODE_PID: _pid, ...variables } = attemptEnvironment({ ...call, execution });
  const response = await engine.ask('POST', `/containers/create?name=carillon-${clusterOf(process.env)}-${execution}`, {
    Image: image.trim(),
    Env: Object.entries({ ...variables, CARILLON_REPORT: reportPath(execution), ...env }).map(
      ([name, value]) => `${name}=${value}`,
    ),
    Labels: labels,
    ...(command.length === 0 ? {} : { Cmd: command }),
    ...(entrypoint.length === 0 ? {} : { Entrypoint: entrypoint }),
    ...(user === '' ? {} : { User: user }),
    ...(cwd === '' ? {} : { WorkingDir: cwd }),
    HostConfig: {
      Binds: volumes,
      // Output is read from the attached stream, so the engine need not store it.
      LogConfig: { Type: 'none' },
      ...(network === '' ? {} : { NetworkMode: network }),
      ...(memory === null ? {} : { Memory: memory, MemorySwap: memory }),
    },
  });
  const { Id: id, Warnings: warnings } = JSON.parse(expectSuccess(response, 'not created').body) as Created;
  // For example, a memory limit that the kernel cannot enforce. Other warnings are about the machine and would recur.
  for (const warning of warnings ?? []) if (/discarded/i.test(warning)) log(`container: ${warning}`);
  return id;
}

function expectSuccess(response: EngineResponse, reason: string): EngineResponse {
  if (response.status >= 200 && response.status < 300) return response;
  throw new AttemptFailure(reason, `container: ${messageIn(response.body) ?? `status ${response.status}`}`);
}
