import { createConnection } from 'node:net';
import { CONNECT_ATTEMPT_MS } from '../../base/net/system-outgoing.ts';
import type { ProcessorTools, Result } from './processor.ts';

export interface ForwardedEvent {
  readonly host: string;
  readonly port: number;
  readonly tag: string;
  readonly atMs: number;
  readonly record: Readonly<Record<string, string>>;
  /** The server echoes this ID to acknowledge the event. */
  readonly chunk: string;
}

/** Sends one event with version 1 of the Forward protocol of Fluentd and Fluent Bit. */
async function forward({ host, port, tag, atMs, record, chunk }: ForwardedEvent, signal: AbortSignal): Promise<void> {
  const { encode } = await import('@msgpack/msgpack');
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const socket = createConnection({ host, port, autoSelectFamilyAttemptTimeout: CONNECT_ATTEMPT_MS });
    signal.addEventListener('abort', () => socket.destroy(), { once: true });
    let answer = '';
    socket.on('data', (bytes) => {
      answer += bytes.toString('latin1');
      if (!answer.includes(chunk)) return;
      resolve();
      socket.destroy();
    });
    socket.on('error', reject);
    socket.on('close', () => reject(new Error(`${host}:${port} closed the connection before it had the output`)));
    socket.write(encode([tag, Math.floor(atMs / 1_000), record, { chunk }]));
  });
}

const PORT = 24_224;

/** The record has Dkron's fields plus the attempt ID. */
export async function sendToFluent(
  _options: unknown,
  { execution, output }: Result,
  { environment }: ProcessorTools,
  signal: AbortSignal,
): Promise<void> {
  const { FLUENTBIT_HOST: host = '', FLUENTBIT_PORT: port = '', FLUENTBIT_TAG: tag = '' } = environment;
  if (host === '') throw new Error('FLUENTBIT_HOST is not set in the environment of the server');
  const { id, job, node, finishedMs } = execution;
  const record = { host: node, job_name: job.name, message: output, execution: id };
  const to = { host, port: Number(port) || PORT, tag: tag || 'carillon' };
  await forward({ ...to, atMs: finishedMs, record, chunk: id }, signal);
}
