/** Stores and reads backups in S3 or a compatible object store. Large files use multipart uploads. */
import { CodedError } from '../base/errors.ts';
import type { PutOptions, StoredFile, TreeStore } from './backup-store.ts';
import { elementsOf, requestS3, type S3Account } from './system-s3-request.ts';

/** Each part is buffered in memory. S3 allows 10,000 parts of at least 5 MiB. */
const PART_BYTES = 16 * 1024 * 1024;
const READ_BYTES = 4 * 1024 * 1024;
const PAGES_MAX = 1_000;
/** The root element is `ListBucketResult`, or a similar name in some stores. */
const LISTING_END = /<\/List\w+>|<List\w+[^<>]*\/>/;

export function isS3(location: string): boolean {
  return /^s3:/i.test(location);
}

export function missingForS3(location: string, environment: NodeJS.ProcessEnv): readonly string[] {
  return isS3(location) ? ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'].filter((name) => !environment[name]) : [];
}

/** `location` is `s3://bucket/prefix`. */
export function openS3Store(location: string, environment: NodeJS.ProcessEnv, partBytes = PART_BYTES): TreeStore {
  const { account, path } = parseS3Location(location, environment);
  const prefix = path === '' ? '' : `${path}/`;
  const put = async (
    key: string,
    parts: AsyncIterator<Uint8Array>,
    signal: AbortSignal,
    options?: PutOptions,
  ): Promise<number> => {
    const first = await parts.next();
    const second = await parts.next();
    const body = first.done === true ? new Uint8Array(0) : first.value;
    if (second.done === true) {
      await requestS3(account, { method: 'PUT', key, body, signal, ...options });
      return body.length;
    }
    const begun = await requestS3(account, { method: 'POST', key, query: { uploads: '' }, signal });
    const uploadId = elementsOf(String(begun.body), 'UploadId')[0] ?? '';
    try {
      const etags: string[] = [];
      let bytes = 0;
      const send = async (part: Uint8Array): Promise<void> => {
        const query = { partNumber: String(etags.length + 1), uploadId };
        const { headers } = await requestS3(account, { method: 'PUT', key, query, body: part, signal });
        etags.push(headers.etag ?? '');
        bytes += part.length;
      };
      await send(body);
      for (let next: IteratorResult<Uint8Array> = second; next.done !== true; next = await parts.next())
        await send(next.value);
      const listed = etags.map((etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`);
      const whole = Buffer.from(`<CompleteMultipartUpload>${listed.join('')}</CompleteMultipartUpload>`);
      await requestS3(account, { method: 'POST', key, query: { uploadId }, body: whole, signal, ...options });
      return bytes;
    } catch (error) {
      // Abort the upload, or its parts would remain and be billed.
      await requestS3(account, { method: 'DELETE', key, query: { uploadId } }).catch(() => {});
      throw error;
    }
  };
  return {
    place: `s3://${location.slice('s3://'.length)}`,
    at: (folder) => openS3Store(`${location.replace(/\/+$/, '')}/${folder}`, environment, partBytes),
    async folders() {
      const paths: string[] = [];
      for await (const text of listPages(account, { prefix, delimiter: '/' }))
        paths.push(...elementsOf(text, 'Prefix'));
      // The response also repeats the requested prefix, and a folder may span two pages.
      return [...new Set(paths)].map((found) => found.slice(prefix.length, -1)).filter((name) => name !== '');
    },
    // A folder exists only as a prefix of its objects.
    removeFolder: async () => {},
    async list(namePrefix) {
      const files: StoredFile[] = [];
      for await (const text of listPages(account, { prefix: `${prefix}${namePrefix}` })) {
        const sizes = elementsOf(text, 'Size').map(Number);
        for (const [at, key] of elementsOf(text, 'Key').entries())
          files.push({ name: key.slice(prefix.length), bytes: sizes[at] ?? 0 });
      }
      return files;
    },
    async put(name, bytes, signal, options) {
      const parts = inParts(bytes, partBytes);
      try {
        return await put(`${prefix}${name}`, parts, signal, options);
      } finally {
        // Close the source, which otherwise keeps its state snapshot open.
        await parts.return(undefined);
      }
    },
    read: (name, chunkBytes) => readS3File(`${location.replace(/\/+$/, '')}/${name}`, environment, chunkBytes),
    async remove(name) {
      await requestS3(account, { method: 'DELETE', key: `${prefix}${name}` });
    },
  };
}

/** Throws unless the listing is complete and has each key once, because retention deletes files by it. */
async function* listPages(account: S3Account, filter: Readonly<Record<string, string>>): AsyncGenerator<string> {
  const failure = (why: string): CodedError =>
    new CodedError('invalid', `the store's listing of '${filter['prefix']}' ${why}`);
  const [keys, tokens] = [new Set<string>(), new Set<string>()];
  const addOnce = (seen: Set<string>, value: string): void => {
    if (seen.has(value)) throw failure('repeats itself');
    seen.add(value);
  };
  for (let token = ''; tokens.size < PAGES_MAX; addOnce(tokens, token)) {
    const query = { 'list-type': '2', ...filter, ...(token !== '' && { 'continuation-token': token }) };
    const text = String((await requestS3(account, { method: 'GET', key: '', query })).body);
    if (!LISTING_END.test(text)) throw failure('is incomplete');
    for (const key of elementsOf(text, 'Key')) addOnce(keys, key);
    yield text;
    token = elementsOf(text, 'NextContinuationToken')[0] ?? '';
    const truncated = elementsOf(text, 'IsTruncated')[0]?.trim().toLowerCase();
    if (truncated === 'false' || (truncated === undefined && token === '')) return;
    if (token === '') throw failure('is incomplete: it has no continuation token');
  }
  throw failure(`has more than ${PAGES_MAX} pages`);
}

/**
 * Reads `s3://bucket/key` in ranges, because a restore may pause for longer than the store keeps a connection open.
 * Fails if the object is replaced meanwhile.
 */
export async function* readS3File(
  location: string,
  environment: NodeJS.ProcessEnv,
  readBytes = READ_BYTES,
): AsyncGenerator<Uint8Array> {
  const { account, path: key } = parseS3Location(location, environment);
  let same = {};
  for (let from = 0, size = 1; from < size;) {
    const headers = { Range: `bytes=${from}-${from + readBytes - 1}`, ...same };
    const { headers: responseHeaders, body } = await requestS3(account, { method: 'GET', key, headers });
    yield body;
    from += body.length;
    size = Number(responseHeaders['content-range']?.split('/')[1] ?? from);
    if (responseHeaders.etag !== undefined) same = { 'If-Match': responseHeaders.etag };
  }
}

async function* inParts(bytes: AsyncIterable<Uint8Array>, partBytes: number): AsyncGenerator<Uint8Array, undefined> {
  let chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of bytes) {
    chunks.push(chunk);
    length += chunk.length;
    if (length < partBytes) continue;
    yield Buffer.concat(chunks);
    chunks = [];
    length = 0;
  }
  if (length > 0) yield Buffer.concat(chunks);
  return undefined;
}

function parseS3Location(
  location: string,
  environment: NodeJS.ProcessEnv,
): { readonly account: S3Account; readonly path: string } {
  const missing = missingForS3(location, environment);
  if (missing.length > 0) throw new CodedError('invalid', `S3 needs ${missing.join(' and ')} in the environment`);
  const [, bucket = '', path = ''] = /^s3:\/\/([^/]+)\/*(.*?)\/*$/i.exec(location) ?? [];
  const {
    AWS_ACCESS_KEY_ID: accessKeyId = '',
    AWS_SECRET_ACCESS_KEY: secretAccessKey = '',
    AWS_SESSION_TOKEN: sessionToken = '',
    AWS_REGION,
    AWS_DEFAULT_REGION,
    AWS_ENDPOINT_URL_S3,
    AWS_ENDPOINT_URL,
  } = environment;
  const region = AWS_REGION || AWS_DEFAULT_REGION || 'us-east-1';
  const endpoint = (AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL || '').replace(/\/+$/, '');
  // Use path-style URLs for custom endpoints and for dotted bucket names, which Amazon's certificates do not cover.
  const ownHost = bucket.includes('.') ? '' : `${bucket}.`;
  const amazon = `https://${ownHost}s3.${region}.amazonaws.com${ownHost === '' ? `/${bucket}` : ''}`;
  const account = {
    url: endpoint === '' ? amazon : `${endpoint}/${bucket}`,
    ...{ region, accessKeyId, secretAccessKey },
    ...(sessionToken === '' ? {} : { sessionToken }),
  };
  return { account, path };
}
