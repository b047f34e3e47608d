/**
 * A fake S3 server. It verifies each request's AWS Signature Version 4 with an independent implementation, and accepts
 * single and multipart uploads. Like a bucket with Object Lock, it rejects files without a checksum, and like
 * many compatible stores, it knows only Content-MD5. Errors use S3's codes.
 * `test/brokers/s3.test.ts` tests the store against real servers.
 */
import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

export const S3_VARIABLES = {
  AWS_ACCESS_KEY_ID: 'AKIDEXAMPLE',
  AWS_SECRET_ACCESS_KEY: 'wJalr+EXAMPLE/KEY',
  AWS_REGION: 'eu-central-1',
};

export interface S3Server {
  readonly variables: typeof S3_VARIABLES & { readonly AWS_ENDPOINT_URL: string };
  /** By bucket and key, as in `bucket/prefix/name`. */
  readonly objects: Map<string, Buffer>;
  /** The parts of uploads that are neither completed nor aborted. */
  readonly parts: Map<string, Map<number, Buffer>>;
  readonly requests: string[];
  /** The number of connections accepted so far. */
  connections(): number;
  /** Error responses for the next requests. `extra` is added after the code and message. */
  readonly failures: Failure[];
  close(): Promise<void>;
}

type Failure = readonly [status: number, code: string, extra?: string];

/** The page size; S3's is 1,000. */
const LIST_MAX = 2;

export async function startS3Server(): Promise<S3Server> {
  const objects = new Map<string, Buffer>();
  const parts = new Map<string, Map<number, Buffer>>();
  const requests: string[] = [];
  const failures: Failure[] = [];
  const respond = (
    request: IncomingMessage,
    body: Buffer,
  ): readonly [status: number, body: string | Buffer, headers?: object] => {
    const { method = '' } = request;
    const url = new URL(request.url ?? '', 'http://host');
    const key = decodeURIComponent(url.pathname.slice(1));
    const query = url.searchParams;
    requests.push(`${method} ${key}${url.search}`);
    const failure = failures.shift();
    if (failure !== undefined) return [failure[0], errorText(failure[1], failure[2])];
    const errorCode = validateRequest(request, url, body);
    if (errorCode !== undefined) return [403, errorText(errorCode)];
    if (request.headers['if-none-match'] === '*' && objects.has(key)) return [412, errorText('PreconditionFailed')];
    const uploadId = query.get('uploadId') ?? '';
    const upload = parts.get(uploadId);
    if (method === 'GET')
      return query.get('list-type') === '2' ? [200, listText(key, query)] : rangeOf(objects.get(key), request);
    if (method === 'POST' && query.has('uploads')) {
      const id = `upload/${parts.size + 1}&`;
      parts.set(id, new Map());
      return [
        200,
        `<InitiateMultipartUploadResult><UploadId>${escapeXml(id)}</UploadId></InitiateMultipartUploadResult>`,
      ];
    }
    if (uploadId !== '' && upload === undefined) return [404, errorText('NoSuchUpload')];
    if (method === 'PUT' && upload !== undefined) {
      upload.set(Number(query.get('partNumber')), body);
      return [200, '', { ETag: etagOf(body) }];
    }
    if (method === 'POST' && upload !== undefined) {
      const partBodies = [...body.toString().matchAll(/<Part>.*?<\/Part>/g)].map(([listed]) => {
        const part = upload.get(Number(/<PartNumber>(\d+)</.exec(listed)?.[1]));
        const etag = /<ETag>([^<]+)</.exec(listed)?.[1]?.replaceAll('&quot;', '"');
        return part !== undefined && etagOf(part) === etag ? part : undefined;
      });
      if (partBodies.length === 0 || partBodies.includes(undefined)) return [400, errorText('InvalidPart')];
      objects.set(key, Buffer.concat(partBodies as Buffer[]));
      parts.delete(uploadId);
      return [200, '<CompleteMultipartUploadResult></CompleteMultipartUploadResult>'];
    }
    if (method === 'DELETE') {
      if (uploadId === '') objects.delete(key);
      else parts.delete(uploadId);
      return [204, ''];
    }
    if (method !== 'PUT') return [405, errorText('MethodNotAllowed')];
    objects.set(key, body);
    return [200, '', { ETag: etagOf(body) }];
  };
  /** Returns one page of a bucket listing. */
  const listText = (path: string, query: URLSearchParams): string => {
    const bucket = path.replace(/\/$/, '');
    const from = Number(query.get('continuation-token') ?? 0);
    const prefix = `${bucket}/${query.get('prefix') ?? ''}`;
    const listed = [...objects.keys()]
      .filter((key) => key.startsWith(prefix))
      .sort()
      .map((key) => {
        const slash = query.has('delimiter') ? key.indexOf('/', prefix.length) : -1;
        if (slash >= 0)
          return `<CommonPrefixes><Prefix>${escapeXml(key.slice(bucket.length + 1, slash + 1))}</Prefix></CommonPrefixes>`;
        const size = objects.get(key)?.length;
        return `<Contents><Key>${escapeXml(key.slice(bucket.length + 1))}</Key><Size>${size}</Size></Contents>`;
      });
    const entries = [...new Set(listed)];
    const next =
      from + LIST_MAX < entries.length ? `<NextContinuationToken>${from + LIST_MAX}</NextContinuationToken>` : '';
    return `<?xml version="1.0"?><ListBucketResult>${next}${entries.slice(from, from + LIST_MAX).join('')}</ListBucketResult>`;
  };
  const server = createServer(async (request, response) => {
    const [status, body, headers = {}] = respond(request, await buffer(request));
    response.writeHead(status, { ...headers }).end(body);
  });
  let connections = 0;
  server.on('connection', () => {
    connections += 1;
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    variables: { ...S3_VARIABLES, AWS_ENDPOINT_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}` },
    ...{ objects, parts, requests, failures },
    connections: () => connections,
    async close() {
      server.close();
      server.closeAllConnections();
      await once(server, 'close');
    },
  };
}

function rangeOf(
  object: Buffer | undefined,
  { headers }: IncomingMessage,
): readonly [number, string | Buffer, object?] {
  if (object === undefined) return [404, errorText('NoSuchKey')];
  const etag = etagOf(object);
  if (![undefined, etag].includes(headers['if-match'])) return [412, errorText('PreconditionFailed')];
  const [, from = 0, to = 0] = (/^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? []).map(Number);
  if (from >= object.length) return [416, errorText('InvalidRange')];
  const part = object.subarray(from, to + 1);
  return [206, part, { ETag: etag, 'Content-Range': `bytes ${from}-${from + part.length - 1}/${object.length}` }];
}

/** Returns S3's error code for a wrong signature or checksum, or undefined. */
function validateRequest({ method, headers }: IncomingMessage, url: URL, body: Buffer): string | undefined {
  const authorizationPattern =
    /^AWS4-HMAC-SHA256 Credential=([^/]+)\/(\d{8})\/([^/]+)\/s3\/aws4_request, ?SignedHeaders=([^,]+), ?Signature=([0-9a-f]{64})$/;
  const [, id, day = '', region = '', signedHeaders = '', signature] =
    authorizationPattern.exec(headers.authorization ?? '') ?? [];
  if (id !== S3_VARIABLES.AWS_ACCESS_KEY_ID) return 'InvalidAccessKeyId';
  if (region !== S3_VARIABLES.AWS_REGION) return 'AuthorizationHeaderMalformed';
  const time = String(headers['x-amz-date']);
  if (Math.abs(Date.now() - Date.parse(time.replace(/(....)(..)(..T..)(..)(..)/, '$1-$2-$3:$4:$5'))) > 900_000)
    return 'RequestTimeTooSkewed';
  const content = String(headers['x-amz-content-sha256']);
  if (content !== sha256(body)) return 'XAmzContentSHA256Mismatch';
  const names = signedHeaders.split(';');
  if (!['host', 'x-amz-content-sha256', 'x-amz-date'].every((name) => names.includes(name))) return 'AccessDenied';
  const query = [...url.searchParams].map((pair) => pair.map(uriEncode).join('=')).sort();
  const path = url.pathname.split('/').map((part) => uriEncode(decodeURIComponent(part)));
  const lines = names.map((name) => `${name}:${String(headers[name]).trim()}\n`);
  const canonical = [method, path.join('/'), query.join('&'), lines.join(''), signedHeaders, content].join('\n');
  const scope = `${day}/${region}/s3/aws4_request`;
  const key = [day, region, 's3', 'aws4_request'].reduce<string | Buffer>(
    hmac,
    `AWS4${S3_VARIABLES.AWS_SECRET_ACCESS_KEY}`,
  );
  const expected = hmac(key, ['AWS4-HMAC-SHA256', time, scope, sha256(canonical)].join('\n')).toString('hex');
  if (signature !== expected) return 'SignatureDoesNotMatch';
  if (Object.keys(headers).some((name) => /^(x-amz-(sdk-)?checksum|expect$)/.test(name))) return 'NotImplemented';
  if (method !== 'PUT') return undefined;
  const checksum = headers['content-md5'];
  if (checksum === undefined) return 'InvalidRequest';
  return checksum === createHash('md5').update(body).digest('base64') ? undefined : 'BadDigest';
}

function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}

function hmac(key: string | Buffer, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest();
}

function sha256(content: string | Buffer): string {
  return createHash('sha256').update(content).digest('hex');
}

function etagOf(body: Buffer): string {
  return `"${createHash('md5').update(body).digest('hex')}"`;
}

function errorText(code: string, extra = ''): string {
  return `<?xml version="1.0"?><Error><Code>${code}</Code><Message>No &quot;luck&quot;</Message>${extra}</Error>`;
}

/** Escapes like Go's XML encoder, which VersityGW and MinIO use. */
function escapeXml(text: string): string {
  return text.replace(/[&<>'"]/g, (char) => XML_ENTITIES.get(char) ?? `&#${char.charCodeAt(0)};`);
}

const XML_ENTITIES: ReadonlyMap<string, string> = new Map([
  ['&', '&amp;'],
  ['<', '&lt;'],
  ['>', '&gt;'],
]);
