/** Scheduled backups to S3, and the CLI commands that read them. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { carillon, startDevNode, temporaryDirectory, until } from '../helpers/dev-node.ts';
import { startS3Server } from '../helpers/s3-server.ts';
import { startWebReceiver } from '../helpers/web-receiver.ts';

test('backups that a server keeps in S3 are listed, shown and restored from there', async (t) => {
  const s3 = await startS3Server();
  t.after(() => s3.close());
  const location = 's3://bucket/prod';
  const node = await startDevNode({ args: ['--backup-dir', location], environment: s3.variables });
  t.after(() => node.stop());
  await node.call('POST', '/v1/jobs', { body: { name: 'nightly', schedule: '@yearly', command: 'true' } });
  const key = await until('the server has made a backup', async () => [...s3.objects.keys()][0]);
  const url = `s3://${key}`;
  const cli = (...args: readonly string[]) => carillon(args, { ...s3.variables, CARILLON_URL: node.url });

  const listed = await cli('backup', 'list', location, '--json');
  const table = await cli('backup', 'list', location);
  const shown = await cli('backup', 'show', url, '--jobs');
  await node.call('DELETE', '/v1/jobs/nightly');
  const restored = await cli('restore', url, '--jobs-only');

  const [backup, ...others] = JSON.parse(listed.out) as { cluster: string; bytes: number; file: string }[];
  assert.deepEqual([backup?.cluster, backup?.bytes, backup?.file], ['dev', s3.objects.get(key)?.length, url]);
  assert.deepEqual(others, []);
  assert.match(table.out, /^CLUSTER +MADE +SIZE +FILE\ndev +.+ +0\.0 MB +s3:\/\/bucket\/prod\/carillon-dev-/);
  assert.match(shown.out, /holds +1 job.+nightly +@yearly/s);
  assert.equal(restored.code, 0, restored.error);
  assert.equal((await node.call('GET', '/v1/jobs/nightly')).status, 200);
});

for (const role of ['task', 'instance', 'service account'] as const)
  test(`without keys, a server stores backups with the role of its ${role}`, async (t) => {
    const s3 = await startS3Server();
    const { AWS_ACCESS_KEY_ID: AccessKeyId, AWS_SECRET_ACCESS_KEY: SecretAccessKey, ...account } = s3.variables;
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    const issuer = await startWebReceiver(({ path, body }) => {
      if (body.includes('AssumeRoleWithWebIdentity')) {
        const fields = Object.entries({ AccessKeyId, SecretAccessKey, SessionToken: 'session', Expiration });
        const credentials = `<Credentials>${fields.map(([name, text]) => `<${name}>${text}</${name}>`).join('')}</Credentials>`;
        const result = `<AssumeRoleWithWebIdentityResult>${credentials}</AssumeRoleWithWebIdentityResult>`;
        return [200, `<AssumeRoleWithWebIdentityResponse>${result}</AssumeRoleWithWebIdentityResponse>`];
      }
      if (!path.endsWith('/backups')) return [200, 'backups'];
      return [200, JSON.stringify({ AccessKeyId, SecretAccessKey, Token: 'session', Expiration })];
    });
    t.after(() => Promise.all([s3.close(), issuer.close()]));
    const tokenFile = `${await temporaryDirectory()}/token`;
    await writeFile(tokenFile, 'identity');
    const source = {
      task: { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${issuer.url}/backups` },
      instance: { AWS_EC2_METADATA_DISABLED: 'false' },
      'service account': { AWS_WEB_IDENTITY_TOKEN_FILE: tokenFile, AWS_ROLE_ARN: 'arn:aws:iam::1:role/backups' },
    }[role];
    const endpoints = { AWS_EC2_METADATA_SERVICE_ENDPOINT: issuer.url, AWS_ENDPOINT_URL_STS: issuer.url };

    const environment = { ...account, ...endpoints, ...source };
    const node = await startDevNode({ args: ['--backup-dir', 's3://bucket/prod'], environment });
    t.after(() => node.stop());
    await node.call('POST', '/v1/jobs', { body: { name: 'nightly', schedule: '@yearly', command: 'true' } });

    await until('the server has made a backup', async () => [...s3.objects.keys()][0]);
    assert.equal(issuer.requests.length, role === 'instance' ? 3 : 1);
  });

test('an unreadable backup location is reported with the reason', async () => {
  const noKeys = await carillon(['backup', 'show', 's3://bucket/a.gz']);
  const noFolder = await carillon(['backup', 'list', '/no/such/folder']);
  const upload = await carillon(['backup', 's3://bucket/a.gz']);

  assert.match(
    noKeys.error,
    /^carillon: s3:\/\/bucket\/a.gz: S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment, or a role: /,
  );
  assert.equal(noFolder.error, 'carillon: /no/such/folder: there is no such directory\n');
  assert.match(upload.error, /this command writes files; servers write to S3 with --backup-dir/);
});
