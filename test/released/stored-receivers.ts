/** The site and the notification receivers that the data of release b4f45f00 refers to. */
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import type { TestContext } from 'node:test';
import { until } from '../helpers/dev-node.ts';
import { startMailServer } from '../helpers/mail-server.ts';
import { type ReceivedRequest, startWebReceiver } from '../helpers/web-receiver.ts';

export interface ReceiverSecrets {
  readonly http_port: number;
  readonly mail_port: number;
  readonly header: string;
  readonly signing_key: string;
  readonly mail_password: string;
}

export interface Receivers {
  /** Directs a node to these servers. */
  readonly environment: Readonly<Record<string, string>>;
  /** Until then, HTTP requests fail, so that undelivered notifications stay. */
  open(): void;
  requestTo(path: string, text?: string): Promise<ReceivedRequest>;
  /** Checks that each receiver is notified with its stored credentials. */
  assertNotified(run: string): Promise<void>;
}

export async function startReceivers(context: TestContext, secrets: ReceiverSecrets): Promise<Receivers> {
  let isOpen = false;
  const site = await startWebReceiver(({ path }) =>
    isOpen ? [Number(/^\/status\/(\d+)/.exec(path)?.[1] ?? 200), '', { Location: '/' }] : [503, ''],
  );
  const mail = await startMailServer();
  context.after(() => Promise.all([site.close(), mail.close()]));
  const ports = { [secrets.http_port]: Number(new URL(site.url).port), [secrets.mail_port]: mail.port };
  const requestTo = (path: string, text = ''): Promise<ReceivedRequest> =>
    until(
      `a request to ${path}`,
      async () => site.requests.find((one) => one.path === path && one.body.includes(text)),
      // Covers the backoff of a notification that was refused before `open`.
      90_000,
    );
  return {
    environment: redirecting(ports),
    open(): void {
      isOpen = true;
    },
    requestTo,
    async assertNotified(run: string): Promise<void> {
      const { method, headers, body } = await requestTo('/tickets', run);
      const signature = createHmac('sha256', Buffer.from(secrets.signing_key, 'base64'))
        .update(`${headers['webhook-id']}.${headers['webhook-timestamp']}.${body}`)
        .digest('base64');
      assert.deepEqual(
        [method, headers['x-key'], headers['webhook-signature']],
        ['PUT', secrets.header, `v1,${signature}`],
      );
      assert.equal((await requestTo('/chat/made-up-path', run)).method, 'POST');
      const { to, login } = await until('an email', async () => mail.mails[0]);
      assert.deepEqual([to, login], [['oncall@example.org'], `jobs ${secrets.mail_password}`]);
      // This job has failed too, but lacks the receivers' label.
      assert.ok(!site.requests.some((request) => request.body.includes('new-status')));
    },
  };
}

/** The environment in which a node connects to other ports than the stored ones. */
export function redirecting(ports: Readonly<Record<number, number>>): Receivers['environment'] {
  return {
    NODE_OPTIONS: `--import ${new URL('redirect-ports.js', import.meta.url)}`,
    REDIRECTED_PORTS: JSON.stringify(ports),
  };
}
