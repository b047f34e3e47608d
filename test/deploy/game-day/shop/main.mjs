// An ordinary application: it creates its queues, produces and processes work, and exits on any error, to be restarted.
// It takes no new orders while the file `closed` exists.
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@carillon/client';
import { importCatalog, sendReceipt, sendReminder } from './handlers.mjs';
import { record, recorded } from './ledger.mjs';

/** Long enough for `queue purge --delete-payloads` to delete it. */
const TEXT = 'Thank you for your order. '.repeat(20);
const REMINDER_DELAY_MS = 30_000;
const REMINDER_WINDOW_MS = 60_000;
const PAGES = 60;

const carillon = await connect(process.env.CARILLON_URL, { token: readFileSync('/shop/token', 'utf8').trim() });
const catalog = await carillon.queue('catalog', { timeout: '5m' });
const mail = (await carillon.queue('mail', { timeout: '1m' })).types({
  receipt: { handler: sendReceipt, retry: { delay: '2s', jitter: 0.5 } },
  reminder: { handler: sendReminder, start_within: REMINDER_WINDOW_MS },
});

/** Every second receipt is delayed, so that there is always a backlog to lose. */
async function takeOrder(order) {
  await mail.receipt.enqueue({ order, text: TEXT }, order % 2 === 0 ? {} : { delay: '20s' });
  record('accepted', order);
  if (order % 10 === 0) await planReminder(order);
  if (order % 200 === 0) await startImport(order);
}

async function planReminder(order) {
  const dueMs = Date.now() + REMINDER_DELAY_MS;
  await mail.reminder.enqueue({ order, expiresMs: dueMs + REMINDER_WINDOW_MS }, { at: new Date(dueMs) });
  record('reminder-accepted', order);
}

async function startImport(id) {
  await catalog.enqueue({ id, pages: PAGES });
  for (let page = 0; page < PAGES; page += 1) record('page-accepted', `${id}/${page}`);
}

async function produce() {
  for (let order = recorded('offered').length; ; order += 1) {
    do await pause(250);
    while (existsSync('/shop/closed'));
    record('offered', order);
    await takeOrder(order);
  }
}

// The shop's previous version enqueued receipts without a type.
const workers = [mail.work({ slots: 4, untyped: sendReceipt }), catalog.work(importCatalog, { slots: 2 })];
process.once('SIGTERM', async () => {
  await Promise.all(workers.map((worker) => worker.close({ timeout: '2s' })));
  process.exit(0);
});
await Promise.all([...workers.map(({ ended }) => ended), produce()]);
