import { test } from 'node:test';
import { checkTotalLoss } from '../helpers/total-loss.ts';
import { startMinio } from './s3-servers.ts';

test('with an archive in MinIO, the loss of all servers costs at most ten seconds of writes', async (t) => {
  const { pid, variables, stop } = await startMinio('backups');
  t.after(stop);
  const setAvailable = async (isAvailable: boolean): Promise<boolean> =>
    process.kill(pid, isAvailable ? 'SIGCONT' : 'SIGSTOP');

  await checkTotalLoss(t, { location: 's3://backups/prod', variables, setAvailable }, 100_000);
});
