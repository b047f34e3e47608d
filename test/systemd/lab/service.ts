/** Sets up Carillon on a machine, as `docs/production.md` describes. */
import type { Machine } from './machine.ts';

export const KEY_FILE = '/etc/carillon/carillon.key';

/** The package must be installed on the machine. */
export function newClusterKey(machine: Machine): Promise<string> {
  return machine.run('cd "$(mktemp -d)"; carillon cluster key carillon.key >/dev/null; cat carillon.key');
}

/** Writes the key and the settings, then enables and starts the unit. Later commands on the machine have the API token. */
export async function startService(
  machine: Machine,
  kind: 'server' | 'agent',
  key: string,
  settings: Readonly<Record<string, unknown>> = {},
): Promise<void> {
  await machine.write(KEY_FILE, `${key}\n`, { owner: 'carillon', mode: '600' });
  // Tests that are about TLS bring their own certificates.
  const config = { join: 's1', 'cluster-key-file': KEY_FILE, encryption: 'off', ...settings };
  await machine.write(`/etc/carillon/${kind}.json`, JSON.stringify(config));
  machine.env['CARILLON_TOKEN'] = await machine.run(`carillon cluster token ${KEY_FILE}`);
  await machine.run(`systemctl enable --now carillon@${kind}`);
}
