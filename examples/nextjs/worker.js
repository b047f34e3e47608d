import { connect } from '@carillon/client';

const carillon = await connect();
const welcome = await carillon.queue('welcome', { retries: 5, retry: { jitter: 0.5 } });

const worker = welcome.work(
  async ({ email }, { log }) => {
    log(`sending a welcome email to ${email}`);
    return { sentTo: email };
  },
  { slots: 4 },
);

process.once('SIGTERM', () => void carillon.close({ timeout: '25s' }));
await worker.ended;
