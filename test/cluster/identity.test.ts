/** The identity file, `node.json`. Its `promise` is the bootstrap proposal that the server has accepted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type IdentityFiles, joinCluster, markHasLog, openIdentity, savePromise } from '../../src/cluster/identity.ts';
import { hasCode } from '../suites/storage-calls.ts';

const NODE = '0123456789abcdef0123456789abcdef';
const OTHER = 'f'.repeat(32);
const LOWEST = '0'.repeat(31).concat('1');
const VOTERS = [LOWEST, NODE];
const PROMISE = { clusterUuid: OTHER, voters: VOTERS, proposer: LOWEST };
const OPTIONS = { clusterName: 'prod', nodeName: 'a', mint: () => NODE };

function setup(content?: unknown, storages: readonly string[] = []) {
  const encode = (value: unknown) =>
    new TextEncoder().encode(typeof value === 'string' ? value : JSON.stringify(value));
  let bytes: Uint8Array | undefined = content === undefined ? undefined : encode(content);
  let writes = 0;
  const files: IdentityFiles = {
    label: 'the directory',
    storageNames: async () => storages,
    readFile: async () => bytes,
    replaceFile: async (name, newContent) => {
      assert.equal(name, 'node.json');
      bytes = newContent;
      writes += 1;
    },
  };
  return {
    files,
    stored: (): unknown =>
      JSON.parse(new TextDecoder().decode(bytes), (key, value) => (key === 'crc' ? undefined : value)),
    writes: () => writes,
  };
}

const IDENTITY = {
  nodeId: NODE,
  clusterUuid: null,
  voters: null,
  promise: null,
  hasLog: false,
  clusterName: 'prod',
  nodeName: 'a',
  boot: 4,
};
const STORED = { format: 2, ...IDENTITY };

test('a new directory gets a generated identity on first boot', async () => {
  const { files, stored } = setup();

  const identity = await openIdentity(files, OPTIONS);

  assert.deepEqual(identity, { ...IDENTITY, boot: 1 });
  assert.deepEqual(stored(), { ...STORED, boot: 1 });
});

test('each start durably increments the boot counter and leaves the rest of the node identity unchanged', async () => {
  const { files, stored } = setup();
  const options = { ...OPTIONS, mint: singleUseIdGenerator() };
  await openIdentity(files, options);
  await openIdentity(files, options);

  const identity = await openIdentity(files, options);

  assert.equal(identity.boot, 3);
  assert.equal(identity.nodeId, NODE);
  assert.deepEqual(stored(), { ...STORED, boot: 3 });
});

test("a node's cluster membership is kept in its identity file across restarts", async () => {
  const { files, stored } = setup();
  const joined = await joinCluster(files, await openIdentity(files, OPTIONS), OTHER);
  assert.equal(joined.clusterUuid, OTHER);
  assert.deepEqual(stored(), { ...STORED, clusterUuid: OTHER, boot: 1 });

  const reopened = await openIdentity(files, OPTIONS);

  assert.equal(reopened.clusterUuid, OTHER);
  assert.equal(reopened.boot, 2);
  await assert.rejects(async () => joinCluster(files, reopened, NODE), { name: 'AssertionError' });
});

test('joining a cluster stores its UUID and voters in one write, and clears the previously accepted bootstrap proposal', async () => {
  const { files, stored, writes } = setup();
  const initialIdentity = await openIdentity(files, OPTIONS);
  const withProposal = await savePromise(files, initialIdentity, PROMISE);
  assert.deepEqual(stored(), { ...STORED, boot: 1, promise: PROMISE });
  const before = writes();

  const joined = await joinCluster(files, withProposal, OTHER, VOTERS);

  assert.equal(writes(), before + 1);
  assert.deepEqual(joined, { ...IDENTITY, boot: 1, clusterUuid: OTHER, voters: VOTERS });
  assert.deepEqual(stored(), { format: 2, ...joined });
});

test('an accepted bootstrap proposal survives a restart, and can be replaced only by a proposal from a server with a lower ID', async () => {
  const { files } = setup();
  await savePromise(files, await openIdentity(files, OPTIONS), { ...PROMISE, voters: [NODE], proposer: NODE });
  const reopened = await openIdentity(files, OPTIONS);
  assert.deepEqual(reopened.promise, { clusterUuid: OTHER, voters: [NODE], proposer: NODE });

  const withLowerProposer = await savePromise(files, reopened, PROMISE);

  assert.deepEqual(withLowerProposer.promise, PROMISE);
  await assert.rejects(
    async () => savePromise(files, withLowerProposer, { ...PROMISE, voters: [NODE], proposer: NODE }),
    {
      name: 'AssertionError',
    },
  );
});

test('hasLog is written once and survives restarts', async () => {
  const { files, stored, writes } = setup();
  const updated = await markHasLog(files, await openIdentity(files, OPTIONS));
  assert.deepEqual(stored(), { ...STORED, boot: 1, hasLog: true });
  const before = writes();

  await markHasLog(files, updated);
  assert.equal(writes(), before);

  assert.equal((await openIdentity(files, OPTIONS)).hasLog, true);
});

test('an identity file in format 1 is read as having no voters and no accepted bootstrap proposal', async () => {
  const { files, stored } = setup({
    format: 1,
    nodeId: NODE,
    clusterUuid: OTHER,
    clusterName: 'prod',
    nodeName: 'a',
    boot: 4,
  });

  const identity = await openIdentity(files, OPTIONS);

  assert.deepEqual(identity, { ...IDENTITY, clusterUuid: OTHER, boot: 5 });
  assert.deepEqual(stored(), { format: 2, ...identity });
});

test('a directory that belongs to no cluster yet accepts new cluster and node names', async () => {
  const { files } = setup({ ...STORED, clusterName: 'stage', nodeName: 'taken' });

  const { nodeId, clusterName, nodeName } = await openIdentity(files, OPTIONS);

  assert.deepEqual([nodeId, clusterName, nodeName], [NODE, OPTIONS.clusterName, OPTIONS.nodeName]);
});

const INVALID_FILES: readonly {
  readonly title: string;
  readonly content: unknown;
  readonly code: string;
  pattern: RegExp;
}[] = [
  {
    title: 'of another cluster',
    content: { ...STORED, clusterUuid: OTHER, clusterName: 'stage' },
    code: 'foreign-directory',
    pattern: /the directory .*cluster stage, not prod/,
  },
  {
    title: 'of another node',
    content: { ...STORED, clusterUuid: OTHER, nodeName: 'b' },
    code: 'foreign-directory',
    pattern: /node b, not a/,
  },
  {
    title: 'of a newer format',
    content: { format: 3, boot: 'changed' },
    code: 'newer-directory',
    pattern: /format 3/,
  },
  { title: 'that is not JSON', content: '{"format": 1,', code: 'directory-unusable', pattern: /node\.json/ },
  { title: 'that is empty', content: '', code: 'directory-unusable', pattern: /node\.json/ },
  { title: 'that is not an object', content: '7', code: 'directory-unusable', pattern: /node\.json/ },
  { title: 'without format', content: { nodeId: NODE }, code: 'directory-unusable', pattern: /node\.json/ },
  {
    title: 'with a bad nodeId',
    content: { ...STORED, nodeId: 'x' },
    code: 'directory-unusable',
    pattern: /node\.json/,
  },
  {
    title: 'with a bad uuid',
    content: { ...STORED, clusterUuid: 3 },
    code: 'directory-unusable',
    pattern: /node\.json/,
  },
  { title: 'with bad voters', content: { ...STORED, voters: [] }, code: 'directory-unusable', pattern: /node\.json/ },
  {
    title: 'with voters out of order',
    content: { ...STORED, voters: [NODE, LOWEST] },
    code: 'directory-unusable',
    pattern: /node\.json/,
  },
  {
    title: 'whose accepted proposal is not from the first voter',
    content: { ...STORED, promise: { ...PROMISE, proposer: NODE } },
    code: 'directory-unusable',
    pattern: /node\.json/,
  },
  { title: 'with boot 0', content: { ...STORED, boot: 0 }, code: 'directory-unusable', pattern: /node\.json/ },
  {
    title: 'with a fractional boot number',
    content: { ...STORED, boot: 1.5 },
    code: 'directory-unusable',
    pattern: /node\.json/,
  },
];

for (const { title, content, code, pattern } of INVALID_FILES) {
  test(`an identity file ${title} is rejected and left unchanged`, async () => {
    const { files, writes } = setup(content);

    await assert.rejects(
      openIdentity(files, OPTIONS),
      (error: Error) => hasCode(code)(error) && pattern.test(error.message),
    );

    assert.equal(writes(), 0);
  });
}

test('a directory with data but no identity file is rejected, because a new node ID with an old Raft log could vote twice', async () => {
  const { files, writes } = setup(undefined, ['log', 'state']);

  await assert.rejects(openIdentity(files, OPTIONS), hasCode('directory-unusable'));

  assert.equal(writes(), 0);
});

function singleUseIdGenerator(): () => string {
  let isGenerated = false;
  return () => {
    assert.equal(isGenerated, false, 'the ID was generated twice');
    isGenerated = true;
    return NODE;
  };
}

test('an identity file that was altered is refused, even if it still looks valid', async () => {
  const { files } = setup();
  await openIdentity(files, OPTIONS);

  const altered = setup(new TextDecoder().decode(await files.readFile('node.json')).replace(NODE, LOWEST));

  await assert.rejects(openIdentity(altered.files, OPTIONS), /is not understood.*carillon cluster replace/);
});
