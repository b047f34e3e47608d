import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { requestS3 } from '../../src/backup/system-s3-client.ts';
import { openS3Store, readS3File } from '../../src/backup/system-s3-store.ts';
import { type RealS3, startMoto, startVersity } from './s3-servers.ts';

/** S3's minimum size for every part but the last. */
const PART_BYTES = 5 * 1024 * 1024;
const { signal } = new AbortController();

for (const [name, start] of Object.entries({ VersityGW: startVersity, moto: startMoto })) {
  describe(`scheduled backups in ${name}`, () => {
    let server: RealS3;
    before(async () => {
      server = await start();
      await createBucket(server, 'plain');
      await createBucket(server, 'locked');
    });
    after(() => server.stop());

    test('an object whose key has special characters can be listed and removed', async () => {
      const store = openS3Store(`s3://plain/it's "new" (1+1) & <old>/ü`, server.variables);
      await store.put('a.gz', chunks(Buffer.from('hello')), signal);

      assert.deepEqual(await store.list('a'), [{ name: 'a.gz', bytes: 5 }]);
      await store.remove('a.gz');
      assert.deepEqual(await store.list('a'), []);
    });

    // https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html: files that Object Lock retains need a checksum header.
    test('a bucket with Object Lock accepts single-part and multipart backup uploads, which can be read back', async () => {
      await enableObjectLock(server, 'locked');
      const store = openS3Store('s3://locked/prod', server.variables, PART_BYTES);
      const [small, big] = [Buffer.from('hello'), Buffer.alloc(2 * PART_BYTES + 7, 'carillon')];

      await store.put('a-small.gz', chunks(small), signal);
      await store.put('a-big.gz', chunks(big.subarray(0, PART_BYTES), big.subarray(PART_BYTES)), signal);

      const sizes = new Map((await store.list('a-')).map((file) => [file.name, file.bytes]));
      assert.deepEqual([sizes.get('a-small.gz'), sizes.get('a-big.gz')], [small.length, big.length]);
      assert.deepEqual(await read(`s3://locked/prod/a-small.gz`, server), small);
      assert.ok((await read(`s3://locked/prod/a-big.gz`, server)).equals(big));
    });

    test('a removed backup is no longer listed in a bucket with Object Lock, which retains it', async () => {
      const store = openS3Store('s3://locked/old', server.variables);
      await store.put('a.gz', chunks(Buffer.from('hello')), signal);

      await store.remove('a.gz');

      assert.deepEqual(await store.list('a'), []);
    });
  });
}

async function createBucket({ variables }: RealS3, Bucket: string): Promise<void> {
  const input = { Bucket, ObjectLockEnabledForBucket: Bucket === 'locked' };
  await requestS3(variables, { what: 'PUT the bucket', send: (s3) => s3.createBucket(input) });
}

async function enableObjectLock({ variables }: RealS3, Bucket: string): Promise<void> {
  const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 30 } } as const;
  const input = { Bucket, ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule } } as const;
  await requestS3(variables, { what: 'PUT the lock', send: (s3) => s3.putObjectLockConfiguration(input) });
}

async function read(location: string, { variables }: RealS3): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const part of readS3File(location, variables)) parts.push(part);
  return Buffer.concat(parts);
}

async function* chunks(...parts: readonly Buffer[]): AsyncGenerator<Uint8Array> {
  yield* parts;
}
