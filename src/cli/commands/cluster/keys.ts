/** `carillon cluster key`, `token`, `ca` and `publisher`: create the cluster key and derive credentials, all offline. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import { CodedError } from '../../../base/errors.ts';
import { DEFAULT_PUBLISHER, PUBLISHER_NAME, PUBLISHER_NAMES, publisherLogin } from '../../../startup/nats-logins.ts';
import { deriveApiToken, readKey } from '../../../startup/secret-bytes.ts';
import { readBytes } from '../common/read-input.ts';
import { fail } from '../common/session.ts';
import { printError, printOut } from '../common/terminal.ts';

const KEY_BYTES = 32;

export function addKeyCommands(cluster: Command): void {
  cluster
    .command('key')
    .description('generate the cluster key, the secret that all nodes share')
    .argument('[file]', 'file to create, readable only by its owner; never overwritten (default: print the key)')
    .addHelpText('after', '\nExample:\n  carillon cluster key carillon.key')
    .action((file: string | undefined) => printResult(() => createKey(file)));
  cluster
    .command('token')
    .description('print the API token of a cluster whose servers were started with --join')
    .argument('<file>', 'cluster key file')
    .addHelpText('after', '\nExample:\n  export CARILLON_TOKEN=$(carillon cluster token carillon.key)')
    .action((file: string) => printResult(() => `${deriveApiToken(readKeyFile(file))}\n`));
  cluster
    .command('ca')
    .description("print the certificate of the cluster's CA in PEM, for clients of a cluster started with --join")
    .argument('<file>', 'cluster key file')
    .option('--pin', "print the CA's pin instead, for --ca-pin")
    .addHelpText(
      'after',
      '\nExamples:\n  carillon cluster ca carillon.key >carillon-ca.pem\n  carillon cluster ca --pin carillon.key',
    )
    .action((file: string, { pin }: { readonly pin?: boolean }) => printResult(() => describeCa(file, pin === true)));
  cluster
    .command('publisher')
    .description('print a NATS login that can only publish messages for jobs, for a cluster started with --join')
    .argument('<file>', 'cluster key file')
    .argument('[name]', "publisher name, which must be listed in the servers' --nats-publishers", DEFAULT_PUBLISHER)
    .addHelpText('after', '\nExample:\n  carillon cluster publisher carillon.key >publisher.env')
    .action((file: string, name: string) => printResult(() => publisherVariables(name, readKeyFile(file))));
}

async function describeCa(file: string, isPin: boolean): Promise<string> {
  const key = readKeyFile(file);
  if (isPin) return `${(await import('../../../cluster/tls/cluster-ca.ts')).caPinOf(key)}\n`;
  return await (await import('../../../cluster/tls/worker-issuer.ts')).caCertificateOf(key);
}

function publisherVariables(name: string, key: Uint8Array): string {
  if (!PUBLISHER_NAME.test(name)) throw new CodedError('invalid', `a publisher name has ${PUBLISHER_NAMES}`);
  const { user, password, inboxPrefix } = publisherLogin(name, key);
  if (name !== DEFAULT_PUBLISHER)
    printError(`this login works only if all servers are started with --nats-publishers ${name}\n`);
  return `NATS_USER=${user}\nNATS_PASSWORD=${password}\nNATS_INBOX_PREFIX=${inboxPrefix}\n`;
}

function createKey(file: string | undefined): string {
  const key = `${randomBytes(KEY_BYTES).toString('hex')}\n`;
  if (file === undefined) return key;
  try {
    writeFileSync(file, key, { mode: 0o600, flag: 'wx' });
  } catch (cause) {
    const exists = (cause as NodeJS.ErrnoException).code === 'EEXIST';
    const why = exists ? 'already exists and may be in use by a cluster: nothing was changed' : 'cannot be written';
    throw new CodedError('invalid', `${file} ${why}`, { cause });
  }
  return (
    `${file} is your cluster key. Copy it to the servers, and keep a safe copy: backups do not contain it.\n` +
    `Then start three servers, each with:  carillon server --join HOST --cluster-key-file ${file}\n` +
    'HOST is the name or address of the first one, the same on all machines.\n'
  );
}

function readKeyFile(file: string): Uint8Array {
  let bytes: Uint8Array;
  try {
    bytes = readBytes(file, file, 'credential');
  } catch (cause) {
    if (cause instanceof CodedError) throw cause;
    throw new CodedError('invalid', `${file} cannot be read`, { cause });
  }
  const key = readKey(bytes);
  if (typeof key === 'string') throw new CodedError('invalid', `${file} ${key}`);
  return key.value;
}

async function printResult(act: () => string | Promise<string>): Promise<void> {
  try {
    printOut(await act());
  } catch (error) {
    fail(error);
  }
}
