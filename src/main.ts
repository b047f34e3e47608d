#!/usr/bin/env node
/** The `carillon` executable. Its commands are in `cli/`. */
import { readFileSync } from 'node:fs';
import { packageFile } from './base/process/system-package.ts';

const NODE_MAJOR_MIN = 26;

// npm only warns during the installation, and a missing feature would not name its cause.
const { node } = process.versions;
if (Number.parseInt(node, 10) < NODE_MAJOR_MIN)
  process.stderr.write(`carillon: Node.js ${node} is too old; install version ${NODE_MAJOR_MIN} or later\n`);

const { version } = JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as { readonly version: string };

// Fast path: print the version without loading the commands.
if (process.argv.length === 3 && process.argv[2] === '--version') process.stdout.write(`${version}\n`);
else await (await import('./cli/run-command.ts')).runCommand(version);
