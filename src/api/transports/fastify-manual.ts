/** Serves the manual from disk: it has several megabytes, and most servers are never asked for it. */
import { createReadStream, statSync } from 'node:fs';
import { extname, join } from 'node:path';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { acceptsGzip } from './accept-encoding.ts';
import { CONTENT_TYPES, IMMUTABLE, PAGE_HEADERS } from './page-headers.ts';

const TYPES: Readonly<Record<string, string>> = { ...CONTENT_TYPES, '.json': 'application/json', '.png': 'image/png' };

/** No segment starts with a dot, and nothing is decoded, which rules out path traversal. */
const SAFE_PATH = /^manual(\/\w[\w.-]*)*\/?$/;

/** `path` is relative to the UI's root, which is `folder` on disk. Returns undefined if there is no such file. */
export function sendManual(
  request: FastifyRequest,
  reply: FastifyReply,
  folder: string,
  path: string,
): FastifyReply | undefined {
  if (!SAFE_PATH.test(path)) return undefined;
  const file = join(folder, path.replace(/\/$/, '/index.html'));
  // A page's relative links need the trailing slash.
  if (sizeOf(`${file}/index.html`) !== undefined) return reply.redirect(`${path.split('/').at(-1)}/`, 302);
  const type = TYPES[extname(file)];
  const zippedSize = acceptsGzip(request.headers['accept-encoding']) ? sizeOf(`${file}.gz`) : undefined;
  const size = zippedSize ?? sizeOf(file);
  if (type === undefined || size === undefined) return undefined;
  return reply
    .headers({
      ...PAGE_HEADERS,
      'Content-Type': type,
      'Content-Length': size,
      'Cache-Control': path.startsWith('manual/assets/') ? IMMUTABLE : 'no-cache',
      ...(zippedSize !== undefined && { 'Content-Encoding': 'gzip' }),
    })
    .send(createReadStream(zippedSize === undefined ? file : `${file}.gz`));
}

function sizeOf(file: string): number | undefined {
  try {
    const stats = statSync(file);
    return stats.isFile() ? stats.size : undefined;
  } catch {
    // The file is missing, or its name is too long.
    return undefined;
  }
}
