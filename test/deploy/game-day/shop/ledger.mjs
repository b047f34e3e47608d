// The application's own record of its work, as lines of `EVENT ID`. `../ledger.ts` balances it.
import { appendFileSync, readFileSync } from 'node:fs';

const FILE = '/shop/ledger';

export const record = (event, id) => appendFileSync(FILE, `${event} ${id}\n`);

export function recorded(event) {
  const lines = readFileSync(FILE, 'utf8').split('\n');
  return lines.filter((line) => line.startsWith(`${event} `)).map((line) => line.slice(event.length + 1));
}
