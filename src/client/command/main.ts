#!/usr/bin/env node
/**
 * The command `carillon-worker`. The supervisor is the worker that the cluster sees, and runs no handler.
 *
 *   cluster ◄──► `supervisor.ts` ──► `process-pool.ts` ──► `handler-process.ts` ◄─IPC─► `child.ts` ──► the handlers
 *
 * Both sides start from this file, so that it is the only path that must survive bundling.
 */
import { fileURLToPath } from 'node:url';
import { serveSupervisor } from './child.ts';
import { CHILD_FLAG } from './messages.ts';
import { supervise } from './supervisor.ts';

const args = process.argv.slice(2);
const [flag, supervisor, module = ''] = args;

if (flag === CHILD_FLAG && process.connected) void serveSupervisor(Number(supervisor), module);
else void supervise(fileURLToPath(import.meta.url), args).then((status) => process.exit(status));
