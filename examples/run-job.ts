/**
 * Creates a job, runs it, prints its output and exits with its exit code:
 *
 *   CARILLON_URL=http://127.0.0.1:8080 node run-job.ts 'make report'
 *
 * nats:// addresses work too. If the server restarts, the client resumes where it left off.
 */
import { connect } from 'carillon';

const [command = 'date; uptime'] = process.argv.slice(2);

const carillon = await connect();
await carillon.put({ name: 'example-ts', schedule: '@manually', command, targets: 1 });
const id = await carillon.start('example-ts');
for await (const event of carillon.logs(id)) {
  if (event.type === 'output') process.stdout.write(event.text);
}
const { state, reason, executions } = await carillon.wait(id);
await carillon.close();

if (state !== 'succeeded') {
  console.error(`run ${id} ${state}: ${reason}`);
  process.exitCode = executions.at(-1)?.exit_code || 1;
}
