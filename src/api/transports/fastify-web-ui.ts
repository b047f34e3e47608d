/**
 * Serves the web UI under `/ui`. Files are loaded once and looked up by name in memory, which rules out path traversal.
 * They are public: the UI gets all data from the API, with the user's token.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { packageFile } from '../../base/process/system-package.ts';
import { acceptsGzip } from './accept-encoding.ts';
import { sendManual } from './fastify-manual.ts';
import { CONTENT_TYPES, IMMUTABLE, PAGE_HEADERS } from './page-headers.ts';

const FOLDER = packageFile('web/dist');
const MANUAL = /^manual(\/|$)/;

interface PageFile {
  readonly type: string;
  readonly bytes: Buffer;
  readonly zipped: Buffer | null;
}

/** These need no token: the UI prompts for one. */
export const WEB_UI_ROUTES = ['/', '/ui', '/ui/*'] as const;

export function addWebUi(
  instance: FastifyInstance,
  notFound: (request: FastifyRequest, reply: FastifyReply) => FastifyReply,
  folder = FOLDER,
): void {
  let files: ReadonlyMap<string, PageFile> | undefined;
  const serve = (request: FastifyRequest, reply: FastifyReply): FastifyReply => {
    const path = request.url.replace(/[?#].*$/s, '').replace(/^\/ui\/?/, '');
    if (MANUAL.test(path)) return sendManual(request, reply, folder, path) ?? notFound(request, reply);
    files ??= readFiles(folder);
    const file = path === 'index.html' ? undefined : files.get(path);
    if (file !== undefined) return send(request, reply, file, IMMUTABLE);
    const index = files.get('index.html');
    // All other paths are client-side routes.
    if (index === undefined || path.startsWith('assets/')) return notFound(request, reply);
    const html = index.bytes.toString().replace('<base href="./">', () => `<base href="${relativeRoot(request.url)}">`);
    return send(request, reply, { ...index, bytes: Buffer.from(html), zipped: null }, 'no-cache');
  };
  for (const route of WEB_UI_ROUTES.slice(1)) instance.get(route, serve);
  // A relative redirect works behind a proxy that adds a path prefix, and gives uptime checks a non-error status.
  instance.get('/', (_request, reply) => reply.redirect('ui/', 302));
}

/** The relative path from a UI URL to the UI's root. A proxy may have added an unknown prefix. */
function relativeRoot(url: string): string {
  const depth = url.replace(/[?#].*$/s, '').split('/').length - 3;
  return depth < 0 ? 'ui/' : './'.concat('../'.repeat(depth));
}

function send(request: FastifyRequest, reply: FastifyReply, file: PageFile, caching: string): FastifyReply {
  const isZipped = file.zipped !== null && acceptsGzip(request.headers['accept-encoding']);
  reply.headers({ ...PAGE_HEADERS, 'Content-Type': file.type, 'Cache-Control': caching });
  if (isZipped) reply.header('Content-Encoding', 'gzip');
  return reply.send(isZipped ? file.zipped : file.bytes);
}

function readFiles(folder: string): ReadonlyMap<string, PageFile> {
  if (!existsSync(folder)) return new Map();
  const entries = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  return new Map(
    entries.flatMap((name) => {
      const type = CONTENT_TYPES[extname(name)];
      if (type === undefined || MANUAL.test(name)) return [];
      const bytes = readFileSync(join(folder, name));
      return [[name, { type, bytes, zipped: type.startsWith('font') ? null : gzipSync(bytes) }] as const];
    }),
  );
}
