/** Makes an ioredis connection acknowledge BullMQ's writes only once a replica has synced them. See METHODS.md. */
import { setImmediate as nextTurn } from 'node:timers/promises';

interface Command {
  readonly name: string;
  resolve(reply: unknown): void;
  reject(error: unknown): void;
}

export interface RedisConnection {
  /** Every command passes through here, including those of a pipeline. */
  sendCommand(command: Command, ...rest: unknown[]): unknown;
  call(name: string, ...args: (string | number)[]): Promise<unknown>;
  quit(): Promise<unknown>;
}

/**
 * BullMQ changes jobs only in scripts, so their replies are held back. `WAIT` covers all earlier writes of its connection,
 * and blocks it. One is therefore in flight at a time, and all scripts that are sent meanwhile share the next.
 */
export function waitForReplica(connection: RedisConnection): void {
  const send = connection.sendCommand.bind(connection);
  let inFlight: Promise<unknown> | undefined;
  let next: Promise<unknown> | undefined;
  const wait = async (): Promise<unknown> => {
    await inFlight;
    // Let the callers that were just released join.
    await nextTurn();
    next = undefined;
    // Not WAITAOF, which stalls for up to a second. With `appendfsync always`, a replica syncs before it answers WAIT.
    inFlight = connection.call('WAIT', 1, 0);
    return inFlight;
  };
  connection.sendCommand = (command, ...rest) => {
    if (command.name.startsWith('eval')) {
      const { resolve, reject } = command;
      next ??= wait();
      const reply = new Promise((received) => {
        command.resolve = received;
      });
      Promise.all([reply, next]).then(([value]) => resolve(value), reject);
    }
    return send(command, ...rest);
  };
}
