import assert from 'node:assert/strict';
import { test } from 'node:test';
import { balance, describeLedger } from './ledger.ts';

test('the ledger of the game day shows lost, repeated and late work', () => {
  const orders = 'offered 1,accepted 1,done 1,done 1,offered 2,accepted 2,failed 2,offered 3,done 3';
  const others =
    'reminder-accepted 1,reminded-late 1,reminded 1,page-accepted 0/0,page-accepted 0/1,page-imported 0/0,';

  const ledger = balance(`${orders},${others}`.replaceAll(',', '\n'));

  assert.deepEqual(describeLedger(ledger).split('\n'), [
    'orders: 2 accepted, 1 not done, 1 repeated',
    'reminders: 1 accepted, 0 not done, 0 repeated',
    'pages: 2 accepted, 1 not done, 0 repeated',
    'reminders sent after they expired: 1',
  ]);
  assert.deepEqual([ledger.orders.missing, ledger.pages.missing], [['2'], ['0/1']]);
});
