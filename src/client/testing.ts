/** Helpers for testing an application without a server: `@carillon/client/testing`, or `carillon/testing`. */
import { FakeCluster } from './fake-cluster.ts';
import { runHandler } from './run-handler.ts';

export type { FakeClusterOptions, FakeRun } from './fake-cluster.ts';
export type { AttemptOptions, HandlerOutcome } from './run-handler.ts';
export { FakeCluster, runHandler };
