/** A worker process, which appends a line to the ledger for each piece of work that it completes. */
import { appendFileSync } from 'node:fs';
import { connect } from '../../src/client/connect.ts';

export interface Work {
  readonly id: string;
  readonly fails?: 'once' | 'always';
}

const [name = '', ledger = ''] = process.argv.slice(2);
const carillon = await connect();
for (const queue of ['mail', 'reports'])
  carillon.getQueue<Work, string>(queue).work(
    ({ id, fails }, { attempt, isLastAttempt, scheduled_at: scheduledAt, log }) => {
      log(`working on ${id}`);
      if (fails === 'always' ? !isLastAttempt : fails === 'once' && attempt === 1) throw new Error('try again');
      appendFileSync(ledger, `${id} ${queue === 'reports' ? scheduledAt : ''}\n`);
      if (fails === 'always') throw new Error(`no mailbox for ${id}`);
      return id;
    },
    { name: `${name}-${queue}`, slots: 16 },
  );
process.once('SIGTERM', () => void carillon.close().then(() => process.exit(0)));
// Exit with the test's process.
process.stdin.resume().once('end', () => process.exit(1));
