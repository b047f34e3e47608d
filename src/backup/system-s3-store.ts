/** Stores and reads backups in S3 or a compatible object store. Large files use multipart uploads. */
import { createHash, getFips } from 'node:crypto';
import type { CompletedPart, ListObjectsV2Output } from '@aws-sdk/client-s3';
import { CodedError } from '../base/errors.ts';
import { installCommand, isInstalled } from '../base/process/system-packages.ts';
import type { PutOptions, StoredFile, TreeStore } from './backup-store.ts';
import type { S3Request } from './system-s3-client.ts';

/** Each part is buffered in memory. S3 allows 10,000 parts of at least 5 MiB. */
const PART_BYTES = 16 * 1024 * 1024;
const READ_BYTES = 4 * 1024 * 1024;
const PAGES_MAX = 1_000;
const SDK = '@aws-sdk/client-s3';

interface Bucket {
  readonly Bucket: string;
  readonly path: string;
  request<Output>(what: string, send: S3Request<Output>['send'], exclusiveKey?: string): Promise<Output>;
}

export function isS3(location: string): boolean {
  return /^s3:/i.test(location);
}

/** Returns the remedy if the SDK, an optional package, is not installed. */
export function missingS3Package(): string | undefined {
  const file = import.meta.filename;
  return isInstalled(SDK, file) ? undefined : `needs the npm package ${SDK}: run ${installCommand(SDK, file)}`;
}

/** `location` is `s3://bucket/prefix`. */
export function openS3Store(location: string, environment: NodeJS.ProcessEnv, partBytes = PART_BYTES): TreeStore {
  const bucket = openBucket(location, environment);
  const prefix = bucket.path === '' ? '' : `${bucket.path}/`;
  return {
    place: `s3://${location.slice('s3://'.length)}`,
    at: (folder) => openS3Store(`${location.replace(/\/+$/, '')}/${folder}`, environment, partBytes),
    async folders() {
      // A folder may span two pages.
      const names = new Set<string>();
      for await (const { CommonPrefixes = [] } of listPages(bucket, { Prefix: prefix, Delimiter: '/' }))
        for (const { Prefix = '' } of CommonPrefixes) names.add(Prefix.slice(prefix.length, -1));
      return [...names].filter((name) => name !== '');
    },
    // A folder exists only as a prefix of its objects.
    removeFolder: async () => {},
    async list(namePrefix) {
      const files: StoredFile[] = [];
      for await (const { Contents = [] } of listPages(bucket, { Prefix: `${prefix}${namePrefix}` }))
        for (const { Key = '', Size = 0 } of Contents) files.push({ name: Key.slice(prefix.length), bytes: Size });
      return files;
    },
    async put(name, bytes, signal, options) {
      const parts = inParts(bytes, partBytes);
      try {
        return await upload(bucket, `${prefix}${name}`, parts, signal, options);
      } finally {
        // Close the source, which otherwise keeps its state snapshot open.
        await parts.return(undefined);
      }
    },
    read: (name, chunkBytes) => readS3File(`${location.replace(/\/+$/, '')}/${name}`, environment, chunkBytes),
    async remove(name) {
      const Key = `${prefix}${name}`;
      await bucket.request(`DELETE ${Key}`, (s3) => s3.deleteObject({ Bucket: bucket.Bucket, Key }));
    },
  };
}

async function upload(
  { Bucket, request }: Bucket,
  Key: string,
  parts: AsyncIterator<Uint8Array>,
  abortSignal: AbortSignal,
  { isExclusive = false }: PutOptions = {},
): Promise<number> {
  const [exclusiveKey, options] = [isExclusive ? Key : undefined, { abortSignal }];
  const first = await parts.next();
  const second = await parts.next();
  const body = first.done === true ? new Uint8Array(0) : first.value;
  if (second.done === true) {
    const object = { Bucket, Key, ...withChecksum(body) };
    await request(`PUT ${Key}`, (s3, condition) => s3.putObject({ ...object, ...condition }, options), exclusiveKey);
    return body.length;
  }
  const { UploadId } = await request(`POST ${Key}`, (s3) => s3.createMultipartUpload({ Bucket, Key }, options));
  const target = { Bucket, Key, UploadId };
  try {
    const Parts: CompletedPart[] = [];
    let bytes = 0;
    const send = async (part: Uint8Array): Promise<void> => {
      const input = { ...target, PartNumber: Parts.length + 1, ...withChecksum(part) };
      const { ETag } = await request(`PUT ${Key}`, (s3) => s3.uploadPart(input, options));
      Parts.push({ PartNumber: input.PartNumber, ETag });
      bytes += part.length;
    };
    await send(body);
    for (let next: IteratorResult<Uint8Array> = second; next.done !== true; next = await parts.next())
      await send(next.value);
    await request(
      `POST ${Key}`,
      (s3, condition) => s3.completeMultipartUpload({ ...target, MultipartUpload: { Parts }, ...condition }, options),
      exclusiveKey,
    );
    return bytes;
  } catch (error) {
    // Abort the upload, or its parts would remain and be billed.
    await request(`DELETE ${Key}`, (s3) => s3.abortMultipartUpload(target)).catch(() => {});
    throw error;
  }
}

/**
 * Buckets with Object Lock require a checksum, and Content-MD5 is the one that all stores support. It is omitted in FIPS
 * mode, where other buckets still work.
 */
function withChecksum(Body: Uint8Array): { readonly Body: Uint8Array; readonly ContentMD5?: string } {
  return getFips() === 1 ? { Body } : { Body, ContentMD5: createHash('md5').update(Body).digest('base64') };
}

/** Throws unless the listing is complete and has each key once, because retention deletes files by it. */
async function* listPages(
  { Bucket, request }: Bucket,
  filter: { readonly Prefix: string; readonly Delimiter?: string },
): AsyncGenerator<ListObjectsV2Output> {
  const failure = (why: string): CodedError =>
    new CodedError('invalid', `the store's listing of '${filter.Prefix}' ${why}`);
  const [keys, tokens] = [new Set<string>(), new Set<string>()];
  const addOnce = (seen: Set<string>, value: string): void => {
    if (seen.has(value)) throw failure('repeats itself');
    seen.add(value);
  };
  for (let token = ''; tokens.size < PAGES_MAX; addOnce(tokens, token)) {
    const input = { Bucket, ...filter, ...(token !== '' && { ContinuationToken: token }) };
    const page: ListObjectsV2Output = await request('GET the bucket', (s3) => s3.listObjectsV2(input));
    for (const { Key = '' } of page.Contents ?? []) addOnce(keys, Key);
    yield page;
    token = page.NextContinuationToken ?? '';
    if (!(page.IsTruncated ?? token !== '')) return;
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
  const { Bucket, path: Key, request } = openBucket(location, environment);
  let IfMatch: string | undefined;
  for (let from = 0, size = 1; from < size;) {
    const input = { Bucket, Key, IfMatch, Range: `bytes=${from}-${from + readBytes - 1}` };
    const { Body, ContentRange, ETag } = await request(`GET ${Key}`, (s3) => s3.getObject(input));
    const bytes = (await Body?.transformToByteArray()) ?? new Uint8Array(0);
    yield bytes;
    from += bytes.length;
    size = Number(ContentRange?.split('/')[1] ?? from);
    IfMatch = ETag ?? IfMatch;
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

function openBucket(location: string, environment: NodeJS.ProcessEnv): Bucket {
  const missing = missingS3Package();
  if (missing !== undefined) throw new CodedError('invalid', `S3 ${missing}`);
  const [, Bucket = '', path = ''] = /^s3:\/\/([^/]+)\/*(.*?)\/*$/i.exec(location) ?? [];
  return {
    Bucket,
    path,
    request: async (what, send, exclusiveKey) =>
      (await import('./system-s3-client.ts')).requestS3(environment, { what, send, exclusiveKey }),
  };
}
