// The shop's handlers. Each records its effect in the ledger.
import { setTimeout as pause } from 'node:timers/promises';
import { record, recorded } from './ledger.mjs';

/** The time that a run may need to reach its worker after the cluster has started it. */
const DELIVERY_MS = 15_000;

/** One order in twenty-five needs a second attempt. One in a hundred fails until an operator retries it. */
export async function sendReceipt({ order }, { attempt, fail }) {
  await pause(100);
  if (order % 25 === 3 && attempt === 1) throw new Error('451 4.7.1 Greylisted, please try again later');
  if (order % 100 === 10 && !recorded('failed').includes(String(order))) {
    record('failed', order);
    fail(`552 5.2.2 <customer${order}@example.org>: Mailbox full`, { retry: false });
  }
  record('done', order);
}

export function sendReminder({ order, expiresMs }, { attempt }) {
  if (attempt === 1 && Date.now() > expiresMs + DELIVERY_MS) record('reminded-late', order);
  record('reminded', order);
}

export async function importCatalog({ id, pages }, { checkpoint, save, signal }) {
  for (let page = checkpoint?.page ?? 0; page < pages; page += 1) {
    await pause(500, undefined, { signal });
    record('page-imported', `${id}/${page}`);
    await save({ page: page + 1 });
  }
}
