/** `brokers/continuous-backup.test.ts` repeats the second test on a real S3 server. */
import { rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, test } from 'node:test';
import { temporaryDirectory } from '../helpers/dev-node.ts';
import { startS3Server } from '../helpers/s3-server.ts';
import { bySize } from '../helpers/size.ts';
import { checkTotalLoss } from '../helpers/total-loss.ts';

describe('the loss of all servers costs at most ten seconds of writes', { concurrency: true }, () => {
  test('with an archive in a folder', async (t) => {
    const [volume, mounts] = [await temporaryDirectory(), await temporaryDirectory()];
    const location = join(mounts, 'backups');
    const setAvailable = async (isAvailable: boolean): Promise<void> => {
      await symlink(isAvailable ? volume : '/dev/null', `${location}.new`);
      await rename(`${location}.new`, location);
    };
    await setAvailable(true);

    await checkTotalLoss(
      t,
      { location, variables: {}, setAvailable },
      bySize({ quick: 1_000, all: 1_000, long: 100_000 }),
    );
  });

  test('with an archive in S3', async (t) => {
    const { variables, failures, close } = await startS3Server();
    t.after(close);
    const setAvailable = async (isAvailable: boolean): Promise<void> => {
      failures.length = isAvailable ? 0 : 10_000;
      failures.fill([503, 'ServiceUnavailable']);
    };

    await checkTotalLoss(t, { location: 's3://bucket/prod', variables, setAvailable }, 1_000);
  });
});
