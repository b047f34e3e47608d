/** Unix sockets in the data directory, through which a restarted node finds the processes still running its jobs. */
import { closeSync, constants, mkdirSync, openSync, readdirSync, rmSync } from 'node:fs';
import { connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { type FromDetachedHost, LineReader, type ToDetachedHost } from './detached-host-protocol.ts';

const SUFFIX = '.socket';

/** Creates the folder, accessible only to its owner, and listens in it. May throw, or emit `error` on the server. */
export function listenInFolder(server: Server, folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  // Kept open because the socket is unlinked through this path when the server closes.
  const opened = openFolder(folder);
  server.listen(shortPath(opened, `${process.pid}${SUFFIX}`));
}

export function socketsIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder).filter((name) => name.endsWith(SUFFIX));
  } catch {
    // No host has created the folder yet.
    return [];
  }
}

export function hasSocketOf(folder: string, pid: number): boolean {
  return socketsIn(folder).includes(`${pid}${SUFFIX}`);
}

/** Returns null and removes the socket file if nothing is listening. */
export async function connectTo(folder: string, name: string): Promise<Socket | null> {
  const opened = openFolder(folder);
  const socket = connect(shortPath(opened, name));
  const isConnected = await new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(true));
    socket.once('error', () => resolve(false));
  });
  closeSync(opened);
  if (!isConnected) rmSync(join(folder, name), { force: true });
  return isConnected ? socket : null;
}

export function readMessages<Message extends FromDetachedHost | ToDetachedHost>(
  socket: Socket,
  onMessage: (message: Message) => void,
): void {
  const lines = new LineReader<Message>();
  socket.setEncoding('utf8');
  socket.on('data', (text: string) => {
    let messages: readonly Message[];
    try {
      messages = lines.read(text);
    } catch {
      socket.destroy();
      return;
    }
    for (const message of messages) onMessage(message);
  });
  // Errors can be ignored, because a `close` event follows.
  socket.on('error', () => {});
}

function openFolder(folder: string): number {
  return openSync(folder, constants.O_RDONLY | constants.O_DIRECTORY);
}

/** Socket paths are limited to 107 bytes, and the data directory's path may be longer. */
function shortPath(folder: number, name: string): string {
  return `/proc/self/fd/${folder}/${name}`;
}
