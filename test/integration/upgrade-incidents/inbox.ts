/** Two Slack receivers and two webhooks, with the notifications that they have received. */
import assert from 'node:assert/strict';
import type { Cluster } from '../../helpers/cluster.ts';
import { until } from '../../helpers/dev-node.ts';
import type { WebReceiver } from '../../helpers/web-receiver.ts';

const TYPES = { team: 'slack', tickets: 'webhook', ops: 'slack', pager: 'webhook' } as const;
export type Receiver = keyof typeof TYPES;
export const RECEIVERS = Object.keys(TYPES) as readonly Receiver[];
const WAIT_MS = 120_000;

/** Slack gets only `text`. */
export interface Message {
  readonly text: string;
  readonly id?: string;
  readonly happening?: string;
  readonly job?: { readonly name: string };
  readonly run?: { readonly id: string };
  readonly incident?: { readonly key: string; readonly state: string };
}

export class Inbox {
  readonly #cluster: Cluster;
  readonly #server: WebReceiver;
  readonly #taken = new Map<Receiver, number>();

  constructor(cluster: Cluster, server: WebReceiver) {
    this.#cluster = cluster;
    this.#server = server;
  }

  async subscribe(on: string): Promise<void> {
    for (const [name, type] of Object.entries(TYPES)) {
      const body = { type, url: `${this.#server.url}/${name}`, on: [on] };
      await this.#cluster.call('PUT', `/v1/receivers/${name}`, { body });
    }
  }

  all(receiver: Receiver): readonly Message[] {
    return this.#server.requests.filter(({ path }) => path === `/${receiver}`).map(({ body }) => JSON.parse(body));
  }

  /** Returns the messages since the previous call. */
  take(receiver: Receiver): readonly Message[] {
    const messages = this.#unread(receiver);
    this.#taken.set(receiver, this.all(receiver).length);
    return messages;
  }

  /** Waits until each receiver has a new message for each pattern. */
  async expect(receivers: readonly Receiver[], ...patterns: readonly RegExp[]): Promise<void> {
    for (const receiver of receivers) {
      const texts = (): string => textsOf(this.#unread(receiver));
      const missing = (): readonly RegExp[] => patterns.filter((pattern) => !pattern.test(texts()));
      await until('the messages arrive', async () => missing().length === 0 || undefined, WAIT_MS).catch(() =>
        assert.fail(`${receiver} lacks ${missing().join(', ')} in:\n${texts()}`),
      );
    }
  }

  async untilDelivered(): Promise<void> {
    const waiting = async () => (await this.#cluster.call('GET', '/v1/messages?consistent=true')).body['waiting'];
    await until('all notifications are delivered', async () => (await waiting()) === 0 || undefined, WAIT_MS);
  }

  #unread(receiver: Receiver): readonly Message[] {
    return this.all(receiver).slice(this.#taken.get(receiver));
  }
}

export function textsOf(messages: readonly Message[]): string {
  return messages.map(({ text }) => text).join('\n');
}
