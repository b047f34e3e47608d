import assert from 'node:assert/strict';
import { cp } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import { after, beforeEach, describe } from 'node:test';
import { NameTakenError } from '../../src/backup/backup-store.ts';
import { openS3Store, readS3File } from '../../src/backup/system-s3-store.ts';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { startS3Server } from '../helpers/s3-server.ts';
import { test } from '../helpers/slow.ts';

const s3 = await startS3Server();
after(() => s3.close());
const { signal } = new AbortController();
const PART_BYTES = 100;

describe('the S3 backup store', () => {
  beforeEach(() => {
    s3.objects.clear();
    s3.requests.length = 0;
    s3.failures.length = 0;
  });

  test('the S3 store signs each request, and uploads a small file in one request', async () => {
    const store = openS3Store("s3://bucket/it's (new) & old/", s3.variables, PART_BYTES);

    assert.equal(await store.put('a.gz', chunks('hello'), signal), 5);

    assert.equal(String(s3.objects.get("bucket/it's (new) & old/a.gz")), 'hello');
    assert.equal(s3.requests.length, 1);
    assert.deepEqual(await store.list('a'), [{ name: 'a.gz', bytes: 5 }]);
    assert.equal(await text(store.read('a.gz')), 'hello');
    await store.remove('a.gz');
    assert.deepEqual(await store.list('a'), []);
  });

  test('an exclusive upload replaces no object, and also works on a store without conditional writes', async () => {
    const store = openS3Store('s3://bucket', s3.variables, PART_BYTES);
    const put = (...texts: string[]) => store.put('a.gz', chunks(...texts), signal, { isExclusive: true });
    s3.failures.push([501, 'NotImplemented']);
    await put('first');

    await assert.rejects(put('second'), NameTakenError);
    await assert.rejects(put('x'.repeat(PART_BYTES), 'in parts'), NameTakenError);

    assert.deepEqual([await text(store.read('a.gz')), s3.parts.size], ['first', 0]);
  });

  test('the S3 store uploads a large file in parts, and retries after a transient failure', {
    slow: true,
  }, async () => {
    const store = openS3Store('s3://bucket', s3.variables, PART_BYTES);
    const texts = Array.from({ length: 90 }, (_, index) => `line ${index}\n`);
    s3.failures.push([503, 'SlowDown']);

    const bytes = await store.put('big.gz', chunks(...texts), signal);

    assert.equal(String(s3.objects.get('bucket/big.gz')), texts.join(''));
    assert.equal(bytes, texts.join('').length);
    assert.equal(s3.parts.size, 0);
  });

  // https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html: the socket was idle for too long, so the request can be retried.
  test('the S3 store uploads a part again after S3 reports a timeout', { slow: true }, async () => {
    const store = openS3Store('s3://bucket', s3.variables, PART_BYTES);
    s3.failures.push([400, 'RequestTimeout'], [409, 'OperationAborted']);

    await store.put('big.gz', chunks('a'.repeat(PART_BYTES), 'b'), signal);

    assert.equal(s3.objects.get('bucket/big.gz')?.length, PART_BYTES + 1);
    assert.equal(s3.requests.length, 6);
  });

  test('the S3 store retries a request that gets status 200 with an error body', async () => {
    const store = openS3Store('s3://bucket', s3.variables, PART_BYTES);
    s3.failures.push([200, 'InternalError']);

    await store.put('a.gz', chunks('hello'), signal);

    assert.equal(String(s3.objects.get('bucket/a.gz')), 'hello');
    assert.equal(s3.requests.length, 2);
  });

  test('an unfinished multipart upload leaves no parts in the bucket', async () => {
    const store = openS3Store('s3://bucket', s3.variables, PART_BYTES);

    await assert.rejects(store.put('big.gz', interruptedStream(), signal), /the disk is gone/);

    assert.deepEqual([s3.objects.size, s3.parts.size], [0, 0]);
    assert.match(s3.requests.at(-1) ?? '', /^DELETE/);
  });

  test('the source stream is closed when S3 rejects an uploaded part', async () => {
    const store = openS3Store('s3://bucket', s3.variables, PART_BYTES);
    let isOpen = false;
    async function* source(): AsyncGenerator<Uint8Array> {
      isOpen = true;
      try {
        for (;;) yield Buffer.alloc(PART_BYTES);
      } finally {
        isOpen = false;
      }
    }
    s3.failures.push([403, 'QuotaExceeded']);

    await assert.rejects(store.put('big.gz', source(), signal), /QuotaExceeded/);

    assert.equal(isOpen, false);
  });

  test('listing an S3 bucket follows pagination to the last page', async () => {
    const store = openS3Store('s3://bucket/x', s3.variables);
    const names = ['a1', 'a2', 'a3', 'a4', 'a5'];
    for (const name of [...names, 'b1']) await store.put(name, chunks(name), signal);

    assert.deepEqual(
      (await store.list('a')).map(({ name }) => name),
      names,
    );
  });

  test('a failed request is reported with the error message from S3, without the secret key', async () => {
    const store = openS3Store('s3://bucket', { ...s3.variables, AWS_SECRET_ACCESS_KEY: 'another' });

    await assert.rejects(store.put('a', chunks('a'), signal), {
      message: 'the store answered 403 to PUT a: SignatureDoesNotMatch: No "luck"',
    });
  });

  // https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html#ErrorCodeList: PermanentRedirect.
  test("the error for a wrong AWS region gives the bucket's actual region", async () => {
    const store = openS3Store('s3://bucket', s3.variables, PART_BYTES);
    s3.failures.push(
      [301, 'PermanentRedirect', '<Endpoint>bucket.s3.eu-west-3.amazonaws.com</Endpoint>'],
      [400, 'AuthorizationHeaderMalformed', '<Region>eu-west-3</Region>'],
    );

    const messages = [await rejectionMessage(store.list('')), await rejectionMessage(store.list(''))];

    assert.deepEqual(messages, [
      'the store answered 301 to GET the bucket: PermanentRedirect: No "luck"; the bucket is at bucket.s3.eu-west-3.amazonaws.com: set AWS_REGION to the region there',
      'the store answered 400 to GET the bucket: AuthorizationHeaderMalformed: No "luck"; the bucket is in eu-west-3: set AWS_REGION=eu-west-3',
    ]);
  });

  test('the S3 store downloads a file in parts, and retries a failed part', async () => {
    const text = 'x'.repeat(PART_BYTES) + 'y'.repeat(PART_BYTES / 2);
    s3.objects.set('bucket/old/a.gz', Buffer.from(text));
    s3.failures.push([503, 'SlowDown']);

    const parts: Uint8Array[] = [];
    for await (const part of readS3File('s3://bucket/old/a.gz', s3.variables, PART_BYTES)) parts.push(part);

    assert.deepEqual(
      parts.map(({ length }) => length),
      [PART_BYTES, PART_BYTES / 2],
    );
    assert.equal(Buffer.concat(parts).toString(), text);
  });

  test('a download fails if the file is replaced in S3 while it is being read', async () => {
    s3.objects.set('bucket/a.gz', Buffer.alloc(PART_BYTES + 1, 'a'));
    const download = readS3File('s3://bucket/a.gz', s3.variables, PART_BYTES);
    await download.next();

    s3.objects.set('bucket/a.gz', Buffer.alloc(PART_BYTES + 1, 'b'));

    await assert.rejects(download.next(), /PreconditionFailed/);
  });

  test('an aborted upload sends nothing, and is not retried', async () => {
    const store = openS3Store('s3://bucket', s3.variables);

    await assert.rejects(store.put('a.gz', chunks('hello'), AbortSignal.abort()), /aborted/);

    assert.deepEqual(s3.requests, []);
  });
});

test('without the AWS SDK, an S3 location is refused with the command that installs it', async () => {
  const folder = await temporaryDirectory();
  const installed = `${folder}/node_modules/carillon`;
  await cp(new URL('../../../package.json', import.meta.url), `${installed}/package.json`);
  for (const path of ['base', 'backup/system-s3-store.js'])
    await cp(new URL(`../../src/${path}`, import.meta.url), `${installed}/${path}`, { recursive: true });
  const copy = await import(`${installed}/backup/system-s3-store.js`);

  assert.throws(() => copy.openS3Store('s3://bucket', s3.variables), {
    message: `S3 needs the npm package @aws-sdk/client-s3: run npm install --prefix ${folder} @aws-sdk/client-s3`,
  });
});

function rejectionMessage(request: Promise<unknown>): Promise<string> {
  return request.then(
    () => 'it was not refused',
    (error: Error) => error.message,
  );
}

async function* chunks(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text);
}

async function* interruptedStream(): AsyncGenerator<Uint8Array> {
  yield Buffer.alloc(2 * PART_BYTES);
  yield Buffer.alloc(2 * PART_BYTES);
  throw new Error('the disk is gone');
}
