/** `npm run game-day`: starts a deployment that has a history, and keeps it running until Ctrl-C, to practise incidents. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { LATEST_RELEASE } from '../../helpers/released-build.ts';
import { prepareDocker, startDockerDaemon } from '../docker-daemon.ts';
import { SecureCluster } from '../secure-cluster.ts';
import { ALIAS, Deployment, SHOP } from './deployment.ts';
import { JOBS } from './jobs.ts';
import { describeLedger } from './ledger.ts';

const PRINT_LEDGER = fileURLToPath(new URL('print-ledger.js', import.meta.url));

const obstacle = await prepareDocker();
if (obstacle !== undefined) throw new Error(`the deployment ${obstacle}`);
const interrupted = Promise.race(['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => once(process, signal)));
const daemon = await startDockerDaemon({ isDetached: true });
let deployment: Deployment | undefined;
try {
  deployment = new Deployment(await SecureCluster.clone(daemon));
  await buildHistory(deployment);
  const { home, clone } = deployment.cluster;
  const variables = `HOME=${home} DOCKER_CONFIG=${home} DOCKER_HOST=unix://${daemon.socket} DOCKER_BUILDKIT=0`;
  const aliases = `${ALIAS}\nalias ledger='${process.execPath} ${PRINT_LEDGER} ~/shop/ledger'`;
  await writeFile(join(home, 'env'), `export ${variables} PATH=/usr/bin:$PATH\ncd ${clone}\n${aliases}\n`);
  console.log(`The deployment is running. To use the manual's commands, run this in another shell: . ${home}/env
  web UI        http://127.0.0.1:8080/ui/, with the token in ~/keys/api-token
  Prometheus    http://127.0.0.1:9090/alerts
  Slack         ~/shop/slack.jsonl
  application   ${SHOP} logs
  its ledger    ledger; the application takes no orders while ~/shop/closed exists
  an outage     docker compose stop db
Ctrl-C, or kill ${process.pid}, deletes everything.`);
  await interrupted;
} finally {
  await Promise.resolve(deployment?.remove()).finally(() => daemon.stop());
}

/** Faults hide in clusters that have a past. The application keeps working through every step. */
async function buildHistory(site: Deployment): Promise<void> {
  const step = async (title: string, work: () => Promise<unknown>): Promise<void> => {
    console.log(title);
    await work();
    await site.cluster.signIn();
    await site.untilAccepted(60);
    console.log(describeLedger(await site.ledger()).replace(/^/gm, '  '));
  };
  await step(`Building and starting the latest release, ${LATEST_RELEASE}. This takes some minutes.`, async () => {
    await site.start(LATEST_RELEASE);
    await writeFile(join(site.cluster.clone, 'jobs.yaml'), JSON.stringify(JOBS));
    await site.shell('docker compose run --rm -T cli apply -f - <jobs.yaml');
  });
  await step('Upgrading the cluster and the application to the last commit.', async () => {
    await site.shell('git checkout latest');
    await site.runBlock('Upgrade');
    await site.shell(`${SHOP} up --detach`);
  });
  await step('Restarting the cluster.', () => site.shell('docker compose down; docker compose up --detach'));
  await step('Deleting its volumes, and restoring it from the continuous backup.', async () => {
    await site.shell('docker compose down --volumes');
    await site.runBlock('Restore a lost cluster');
    await site.restoreAndCatchUp();
    await site.retryFailures('catalog');
  });
}
