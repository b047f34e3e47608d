import { networkInterfaces } from 'node:os';
import type { FastifyInstance } from 'fastify';
import { CodedError } from '../../base/errors.ts';

/** Starts listening and returns the actual URL. Translates socket errors into advice for the operator. */
export async function listen(
  instance: FastifyInstance,
  address: { readonly host: string; readonly port: number },
): Promise<string> {
  const { host, port } = address;
  try {
    // For `localhost`, Fastify would open a second server on `::1` that ignores our limits and shutdown.
    return await instance.listen({
      host: host === 'localhost' ? '127.0.0.1' : host === '::' ? allAddresses() : host,
      port,
    });
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    const place = `${host}:${port}`;
    switch (code) {
      case 'EADDRINUSE':
        throw new CodedError('address-in-use', `${place} is in use by another program: choose another --http-addr`, {
          cause,
        });
      case 'EACCES':
        throw new CodedError('settings', `permission denied to listen on ${place}: choose a port above 1023`, {
          cause,
        });
      case 'EADDRNOTAVAIL':
      case 'ENOTFOUND':
      case 'EAI_AGAIN':
        throw new CodedError('settings', `${place} is not an address of this machine: check --http-addr`, { cause });
      default:
        throw cause;
    }
  }
}

/** The dual-stack wildcard, or the IPv4 one on a machine without IPv6. */
function allAddresses(): string {
  const hasIpv6 = Object.values(networkInterfaces()).some((some) => some?.some(({ family }) => family === 'IPv6'));
  return hasIpv6 ? '::' : '0.0.0.0';
}
