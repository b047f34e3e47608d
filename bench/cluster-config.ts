/** The size, settings and resource limits of a benchmark cluster. */
import type { Limits } from './limits.ts';

export interface ClusterConfig {
  readonly servers: number;
  /** Without agents the servers run the jobs too. */
  readonly agents: number;
  /** Resource limits per node. */
  readonly limits?: Limits;
  /** Node.js flags for each Carillon node. */
  readonly runtimeFlags?: readonly string[];
  /** The command that starts another build. */
  readonly program?: readonly string[];
  /** Flags for each Carillon server, such as `--slots 8`. They replace the default slots and tags. */
  readonly serverSettings?: readonly string[];
  /** Additional flags for each Carillon agent. */
  readonly agentSettings?: readonly string[];
  /** Holds each node's data directory, and is kept. By default the data is new, and is removed with the cluster. */
  readonly dataDirectory?: string;
  /** How long the nodes may take to form the cluster. Default: a minute. */
  readonly startMsMax?: number;
}

export const DEFAULT_CLUSTER: ClusterConfig = { servers: 3, agents: 2 };

/** `s1`, `s2`, … and `a1`, `a2`, … */
export function nodeNames({ servers, agents }: ClusterConfig): {
  readonly servers: string[];
  readonly agents: string[];
} {
  const names = (letter: string, count: number) =>
    Array.from({ length: count }, (_none, index) => `${letter}${index + 1}`);
  return { servers: names('s', servers), agents: names('a', agents) };
}
