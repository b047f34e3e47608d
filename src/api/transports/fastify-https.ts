/** HTTPS. Probes carry no secrets and may use plain HTTP on the same port; other requests are told to use https://. */
import type { Server } from 'node:https';
import { Socket } from 'node:net';
import type { FastifyRequest } from 'fastify';
import { shorten } from '../json.ts';
import { problem } from '../problem.ts';
import type { ApiResponse } from '../request.ts';
import { isLoopbackHost } from './http-guard.ts';
import { OPEN_PATHS } from './http-status-routes.ts';

/** PEM-encoded. `cert` includes any intermediate certificates. */
export interface CertificatePair {
  readonly cert: string;
  readonly key: string;
}

/** This node's certificate, which can be renewed while the server is running. */
export interface ServerCertificate {
  readonly pair: CertificatePair;
  /** Which clients may still use plain HTTP. Default: none. */
  readonly plainFrom?: 'anywhere' | 'loopback';
  onRenewed(use: (pair: CertificatePair) => void): void;
}

/** Timeout for a client's first byte, and again for the TLS handshake. */
export const HANDSHAKE_MS = 10_000;

const TLS_HANDSHAKE = 0x16;

/** Returns a function that closes all connections, including those that have not sent a request. */
export function enableHttps(server: Server, certificate: ServerCertificate): () => void {
  // Open connections keep their old certificate.
  certificate.onRenewed((pair) => server.setSecureContext(pair));
  // Otherwise a plaintext error response would go to a client that expects TLS.
  server.removeAllListeners('tlsClientError');
  server.on('tlsClientError', (_error, socket) => socket.destroy());

  const sockets = new Set<Socket>();
  const startTls = server.listeners('connection');
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
    socket.on('error', () => socket.destroy());
    socket.setTimeout(HANDSHAKE_MS, () => socket.destroy());
    socket.once('readable', () => {
      const first = socket.read(1) as Buffer | null;
      if (first === null) return void socket.destroy();
      socket.unshift(first);
      socket.setTimeout(0);
      if (first[0] === TLS_HANDSHAKE) for (const start of startTls) start.call(server, socket);
      else server.emit('secureConnection', socket);
    });
  });
  return () => {
    for (const socket of sockets) socket.destroy();
  };
}

/** Returns the response to a disallowed unencrypted request, or undefined. Browsers are redirected to HTTPS. */
export function refusePlainHttp(request: FastifyRequest, { plainFrom }: ServerCertificate): ApiResponse | undefined {
  const { socket, headers } = request.raw;
  // In-process requests have no socket.
  const isSafe = !(socket instanceof Socket) || 'encrypted' in socket;
  if (isSafe || OPEN_PATHS.has(request.routeOptions.url ?? '')) return undefined;
  if (plainFrom === 'loopback' && isLoopbackHost(socket.remoteAddress?.replace(/^::ffff:/, '') ?? '')) return undefined;
  const there = `https://${headers.host ?? ''}`;
  const answer = problem('invalid', `this node speaks HTTPS: ask ${shorten(there, 200)}, not http://`);
  const isBrowser = request.method === 'GET' && headers.accept?.includes('text/html') === true;
  const location = `${there}${request.url}`;
  if (!isBrowser || !URL.canParse(location)) return answer;
  return { ...answer, status: 307, headers: { ...answer.headers, Location: location } };
}
