/** `npm run game-day`: starts the deployment with 300 jobs, and keeps it running until Ctrl-C, to practise incidents. */
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { prepareDocker, startDockerDaemon } from '../docker-daemon.ts';
import { SecureCluster } from '../secure-cluster.ts';
import { ALIAS, Deployment, SHOP } from './deployment.ts';

const JOBS = Array.from({ length: 300 }, (_, index) => ({
  name: `report-${index + 1}`,
  schedule: `${index % 60} ${Math.floor(index / 60)}-59/5 * * * *`,
  timeout: '1m',
  command: "if [ -e ~job/outage ]; then echo 'db1: connection refused' >&2; exit 1; fi",
}));

const obstacle = await prepareDocker();
if (obstacle !== undefined) throw new Error(`the deployment ${obstacle}`);
const interrupted = Promise.race(['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => once(process, signal)));
const daemon = await startDockerDaemon({ isDetached: true });
let deployment: Deployment | undefined;
try {
  console.log('Building and starting the last commit, which takes some minutes.');
  deployment = new Deployment(await SecureCluster.clone(daemon));
  const { home, clone } = deployment.cluster;
  await deployment.start();
  await writeFile(join(clone, 'jobs.yaml'), JSON.stringify(JOBS));
  await deployment.shell('docker compose run --rm -T cli apply -f - <jobs.yaml');
  const variables = `HOME=${home} DOCKER_CONFIG=${home} DOCKER_HOST=unix://${daemon.socket} DOCKER_BUILDKIT=0`;
  await writeFile(join(home, 'env'), `export ${variables} PATH=/usr/bin:$PATH\ncd ${clone}\n${ALIAS}\n`);
  console.log(`The deployment is running. To use the manual's commands, run this in another shell: . ${home}/env
  web UI        http://127.0.0.1:8080/ui/, with the token in ~/keys/api-token
  Prometheus    http://127.0.0.1:9090/alerts
  Slack         ~/shop/slack.jsonl
  application   ${SHOP} logs
  its ledger    ~/shop/ledger; it takes no orders while ~/shop/closed exists
  an outage     carillon exec 'touch ~job/outage' fails all reports
Ctrl-C, or kill ${process.pid}, deletes everything.`);
  await interrupted;
} finally {
  await Promise.resolve(deployment?.remove()).finally(() => daemon.stop());
}
