// An ordinary application: it creates its queue, produces and processes orders, and exits on any error, to be restarted.
// It appends `EVENT ORDER` lines to a ledger, and takes no new orders while the file `closed` exists.
import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '@carillon/client';

const LEDGER = '/shop/ledger';
/** Long enough for `queue purge --delete-payloads` to delete it. */
const TEXT = 'Thank you for your order. '.repeat(20);
const record = (event, order) => appendFileSync(LEDGER, `${event} ${order}\n`);
const ledger = () => readFileSync(LEDGER, 'utf8');

const carillon = await connect(process.env.CARILLON_URL, { token: readFileSync('/shop/token', 'utf8').trim() });
const mail = await carillon.queue('mail', { timeout: '1m' });

/** One order in a hundred fails, until an operator retries it. */
async function send({ order }, { fail }) {
  await pause(100);
  if (order % 100 === 10 && !ledger().includes(`failed ${order}\n`)) {
    record('failed', order);
    fail('the mailbox is full', { retry: false });
  }
  record('done', order);
}

/** Every second order is delayed, so that there is always a backlog to lose. */
async function produce() {
  for (let order = ledger().match(/^offered/gm)?.length ?? 0; ; order += 1) {
    do await pause(250);
    while (existsSync('/shop/closed'));
    record('offered', order);
    await mail.enqueue({ order, text: TEXT }, order % 2 === 0 ? {} : { delay: '20s' });
    record('accepted', order);
  }
}

await Promise.all([mail.work(send, { slots: 4 }).ended, produce()]);
