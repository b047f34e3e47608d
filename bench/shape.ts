/** How large a cluster is that is measured, and what its nodes can take of the machine. */
import type { Limits } from './limits.ts';

export interface Shape {
  readonly servers: number;
  /** Without agents the servers run the jobs too. */
  readonly agents: number;
  /** Of each node. */
  readonly limits?: Limits;
  /** Node's own flags for each node of Carillon. */
  readonly runtimeFlags?: readonly string[];
  /** The command that starts another build. */
  readonly program?: readonly string[];
  /** Each server of Carillon gets these, such as `--slots 8`, in place of its usual slots and tags. */
  readonly serverSettings?: readonly string[];
  /** Each agent of Carillon gets these beside its usual ones. */
  readonly agentSettings?: readonly string[];
  /** Holds each node's data directory, and is kept. By default the data is new, and is removed with the cluster. */
  readonly dataDirectory?: string;
  /** Whether the nodes may use data format 2. Default: as `CARILLON_TEST_FORMAT_2` specifies. */
  readonly isFormat2?: boolean;
  /** How long the nodes may take to form the cluster. Default: a minute. */
  readonly startMsMax?: number;
}

export const USUAL_SHAPE: Shape = { servers: 3, agents: 2 };

/** `s1`, `s2`, … and `a1`, `a2`, … */
export function nodeNames({ servers, agents }: Shape): { readonly servers: string[]; readonly agents: string[] } {
  const names = (letter: string, count: number) =>
    Array.from({ length: count }, (_none, index) => `${letter}${index + 1}`);
  return { servers: names('s', servers), agents: names('a', agents) };
}
