import { KNOWN_LEVEL, type WrittenRow } from '../../../../src/scheduler/state/model/feature-level.ts';
import type { RestoreStep } from '../../../../src/scheduler/state/model/meta-fields.ts';
import { encodeRow } from '../../../../src/scheduler/state/model/row-bytes.ts';
import { keys } from '../../../../src/scheduler/state/model/row-keys.ts';
import { SECOND_MS } from '../../machine.ts';
import { Server } from '../../server.ts';

/** The server's rows in backup format. */
export function rowsOf({ machine }: Pick<Server, 'machine'>): [string, WrittenRow][] {
  return [...machine.rows(), [keys.meta, machine.state.meta] as const]
    .map(([key, row]): [string, WrittenRow] => [key, JSON.parse(Buffer.from(encodeRow(row)).toString('utf8'))])
    .sort(([left], [right]) => (left < right ? -1 : 1));
}

export function submitStep(server: Server, step: RestoreStep) {
  const [response] = server.submit({ type: 'restore', ...step });
  server.advance(0);
  return response?.type === 'done' ? response.result : response;
}

export const backup = 'b1';
export const BEGIN = { backup, step: 'begin', level: KNOWN_LEVEL, version: '0.9.0' } as const;

/** A new cluster with one node, formed at the given time. */
export function clusterFormedAt(ms: number): Server {
  const server = new Server();
  server.machine.clock.advance(ms - server.machine.clock.now());
  server.lead();
  server.hello('n2');
  server.advance(2 * SECOND_MS, ['n2']);
  return server;
}
