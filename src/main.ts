#!/usr/bin/env node
/** The `carillon` executable. Its commands are in `cli/`. */
import { readFileSync } from 'node:fs';
import { packageFile } from './base/process/system-package.ts';

const { version } = JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as { readonly version: string };

// Fast path: print the version without loading the commands.
if (process.argv.length === 3 && process.argv[2] === '--version') process.stdout.write(`${version}\n`);
else await (await import('./cli/run-command.ts')).runCommand(version);
