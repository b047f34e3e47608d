/** A server's copy of the agent identities and join tokens, from which it configures its `nats-server`. */
import type { AgentDirectory, AgentIdentity } from './agent-registry.ts';

export class KnownAgents {
  /** Resolves once the `nats-server` has been told of the change. */
  onChange: () => Promise<void> = () => Promise.resolve();
  #directory: AgentDirectory = { agents: [], tokens: [] };
  #byNode: ReadonlyMap<string, AgentIdentity> = new Map();

  /** Empty until the server has opened its state, so that no agent is admitted by an outdated list. */
  get directory(): AgentDirectory {
    return this.#directory;
  }

  identityOf(node: string): AgentIdentity | undefined {
    return this.#byNode.get(node);
  }

  async update(directory: AgentDirectory): Promise<void> {
    if (directory === this.#directory) return;
    this.#directory = directory;
    this.#byNode = new Map(directory.agents.map((agent) => [agent.node, agent]));
    await this.onChange();
  }
}
