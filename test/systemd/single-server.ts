/** One machine with a single-server cluster, and jobs that show how they were ended. */
import type { TestContext } from 'node:test';
import { Lab } from './lab/lab.ts';
import type { Machine } from './lab/machine.ts';
import { newClusterKey, startService } from './lab/service.ts';

/** Jobs leave their traces here. It outlasts reboots and the package. */
export const TRACES = '/srv/traces';

export async function newMachine(t: TestContext): Promise<Machine> {
  const lab = await Lab.start();
  t.after(() => lab.close());
  const [machine] = await lab.add('s1');
  await machine.run(`install -d -m 777 ${TRACES}`);
  return machine;
}

/** Installs a package, by default the one under test, and waits until its server is healthy. */
export async function singleServer(
  t: TestContext,
  settings: Readonly<Record<string, unknown>> = {},
  file?: string,
): Promise<Machine> {
  const machine = await newMachine(t);
  await machine.install(file);
  const all = { 'bootstrap-expect': 1, 'survive-restarts': true, ...settings };
  await startService(machine, 'server', await newClusterKey(machine), all);
  await machine.until('carillon health');
  return machine;
}

/**
 * Starts a job that runs until the file `NAME.go` appears, and returns its run ID. After TERM, it takes three seconds to
 * write `NAME.cleaned`.
 */
export async function startLongJob(machine: Machine, name: string): Promise<string> {
  const trace = `${TRACES}/${name}`;
  const script = `
    trap 'sleep 3; touch ${trace}.cleaned; exit 1' TERM
    echo started >>${trace}.starts
    until [ -e ${trace}.go ]; do sleep 0.2; done
    echo finished`;
  await machine.write(`${trace}.sh`, script);
  await machine.run(`carillon job put --name ${name} --schedule @manually --command 'exec sh ${trace}.sh'`);
  const run = await machine.run(`carillon job run --no-wait ${name}`);
  await machine.until(`[ -e ${trace}.starts ]`);
  return run;
}

export async function hasCleanedUp(machine: Machine, name: string): Promise<boolean> {
  return (await machine.attempt(`[ -e ${TRACES}/${name}.cleaned ]`)).status === 0;
}

/** Lets a long job finish, and returns its output. */
export function finishLongJob(machine: Machine, name: string, run: string): Promise<string> {
  return machine.run(`touch ${TRACES}/${name}.go; carillon run wait ${run}`);
}

export function serviceProperty(machine: Machine, name: string): Promise<string> {
  return machine.run(`systemctl show --value --property=${name} carillon@server`);
}
