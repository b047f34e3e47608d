/** Prints the balance of the ledger file that is its argument. */
import { readFileSync } from 'node:fs';
import { balance, describeLedger } from './ledger.ts';

console.log(describeLedger(balance(readFileSync(process.argv[2] ?? '', 'utf8'))));
