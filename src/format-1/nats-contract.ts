/** The part of `contract.ts` that hands over a child process. */
import type { ChildProcess } from 'node:child_process';
import type { AgentDirectory } from '../cluster/agents/agent-registry.ts';

/** A `nats-server` that the frozen server has left running. It can take only configuration changes that NATS can reload. */
export interface DetachedNats {
  /** From `startNatsServer`. It may have exited. */
  readonly child: ChildProcess;
  readonly port: number;
  readonly instanceId: string;
  readonly written: { readonly config: string; readonly certificate: string };
  readonly agents: AgentDirectory | undefined;
}
