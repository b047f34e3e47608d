/**
 * The registry of built-in executors. To add one, add an entry here, describe it in its own file, and implement it in
 * `executors/clients/`.
 */
import { CONTAINER } from './container-kind.ts';
import type { ExecutorKind } from './executor-kind.ts';
import { FUNCTION } from './function-kind.ts';
import { GCPPUBSUB } from './gcppubsub-kind.ts';
import { GRPC } from './grpc-kind.ts';
import { HTTP } from './http-kind.ts';
import { KAFKA } from './kafka-kind.ts';
import { KUBERNETES } from './kubernetes-kind.ts';
import { NATS } from './nats-kind.ts';
import { RABBITMQ } from './rabbitmq-kind.ts';
import { SHELL } from './shell-kind.ts';
import { WORKER } from './worker-kind.ts';

export const EXECUTORS = {
  shell: SHELL,
  http: HTTP,
  function: FUNCTION,
  worker: WORKER,
  container: CONTAINER,
  // Dkron Pro's name.
  docker: { ...CONTAINER, sameAs: 'container' },
  kubernetes: KUBERNETES,
  nats: NATS,
  rabbitmq: RABBITMQ,
  kafka: KAFKA,
  grpc: GRPC,
  gcppubsub: GCPPUBSUB,
} as const satisfies Readonly<Record<string, ExecutorKind>>;

/** Returns undefined for custom executors, which define their own options, and for unknown names. */
export function kindOf(executor: string): ExecutorKind | undefined {
  return Object.hasOwn(EXECUTORS, executor) ? EXECUTORS[executor as keyof typeof EXECUTORS] : undefined;
}

/** Returns the option that takes a run's payload. Every custom executor has a `payload` option. */
export function payloadOptionOf(executor: string): ExecutorKind['payload'] {
  const kind = kindOf(executor);
  return kind === undefined ? { option: 'payload' } : kind.payload;
}

/** Whether a run's payload is any JSON value, which replaces the executor's `input`. */
export function takesJson(executor: string): boolean {
  return kindOf(executor)?.payload?.isJson === true;
}

/** Returns a suffix that explains what a node needs in order to have the executor. */
export function describeRequirements(executor: string): string {
  if (executor === 'function') return ', which needs --functions-dir there';
  if (executor === 'worker') return ': no worker is connected for this job';
  const { needs = [] } = kindOf(executor) ?? {};
  return needs.length === 0 ? '' : `, which needs ${needs.join(' and ')} from npm there`;
}
