/** Queues for the screenshots: one keeps up, one is behind its rate limit, and one has bursts and failures. */
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../src/client/connect.ts';

const ERRORS = ['gateway timeout (504)', 'card declined', 'gateway timeout (504)', 'card expired'];
const TICK_MS = 2_000;

/** Starts the workers and a producer. Returns a function that stops them. */
export async function startQueues(url: string): Promise<() => Promise<void>> {
  const send = async (method: string, path: string, body?: unknown): Promise<void> => {
    const response = await fetch(`${url}/v1/${path}`, { method, body: JSON.stringify(body) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
  };
  let order = 4_000;
  const enqueue = (queue: string, length: number, options: object = {}): Promise<void> => {
    const runs = Array.from({ length }, () => {
      order += 1;
      return { payload: { order, cents: 990 + ((order * 37) % 9_000) }, key: `order-${order}`, ...options };
    });
    return send('POST', `jobs/${queue}/runs`, { runs });
  };
  await send('PUT', 'limits/crm-api?units=5&rate=120/minute');
  await send('PUT', 'limits/payment-gateway?units=20');
  await send('PUT', 'queues/send-email', {});
  await send('PUT', 'queues/sync-crm', { limits: { 'crm-api': 1 } });
  await send('PUT', 'queues/charge-card', { limits: { 'payment-gateway': 1 }, max_backlog: 50_000 });
  await enqueue('sync-crm', 3_000);
  await enqueue('charge-card', 240, { delay: '1d' });

  const carillon = await connect(url);
  const workers = [
    carillon.work('send-email', () => pause(80, { sent: true }), { slots: 8, name: 'mailer' }),
    carillon.work('sync-crm', () => pause(900, { synced: true }), { slots: 5, name: 'crm-worker' }),
    ...['billing-1', 'billing-2'].map((name) =>
      carillon.work(
        'charge-card',
        async (input, { fail }) => {
          const { order: id } = input as { readonly order: number };
          await pause(1_000);
          const error = ERRORS[id % 53];
          return error === undefined ? { receipt: `r-${id}` } : fail(error, { retry: false });
        },
        { slots: 4, name },
      ),
    ),
  ];
  const producer = setInterval(() => {
    void enqueue('send-email', 6);
    void enqueue('charge-card', Math.round(15 + 11 * Math.sin(Date.now() / 25_000)));
  }, TICK_MS);
  return async () => {
    clearInterval(producer);
    await Promise.all(workers.map((worker) => worker.close()));
    await carillon.close();
  };
}
