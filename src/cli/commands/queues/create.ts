import type { Command } from 'commander';
import type { SavedQueue } from '../../../api/queues/schemas.ts';
import { answerOf, type ClientFlags, isOtherSite, sessionAction } from '../common/session.ts';
import { lacksUrl, misplacedUrlError } from '../job/misplaced-url.ts';
import { addJobOptions, fieldsOf, type JobFlags, removedAsNull } from '../job/put-options.ts';

/** The flags that the help lists. All other job fields are accepted too. */
const LISTED_FLAGS: ReadonlySet<string> = new Set([
  ...['command', 'executor', 'executor-config', 'tag', 'notify'],
  ...['retries', 'retry', 'on-lost', 'timeout', 'lease'],
  ...['limit', 'release-limits', 'key-concurrency', 'key-rate', 'max-backlog', 'priority-order', 'on-pause'],
  ...['keep-failures-for', 'keep-failures', 'keep-results-for', 'keep-results'],
]);

export function addQueueCreate(queue: Command): void {
  const create = queue
    .command('create')
    .description('create a job with queue defaults; if it exists, change only the fields that are given')
    .argument('<name>', 'queue name');
  addJobOptions(create);
  for (const option of create.options) if (!LISTED_FLAGS.has(option.name())) option.hideHelp();
  create.addHelpText(
    'after',
    `
The other job fields are accepted too: see carillon job put --help.

Examples:
  carillon queue create mail
  carillon queue create resize --command ./resize.sh --retries 3`,
  );
  sessionAction<ClientFlags & JobFlags>(create, async ({ ask, isJson, print }, flags, name) => {
    const fields = fieldsOf(flags);
    // An existing queue keeps its URL, so the missing option alone is no mistake.
    if (flags.url !== undefined && lacksUrl(fields) && (await isOtherSite(flags))) throw misplacedUrlError();
    const reply = await ask({ operation: 'queue-put', name, body: JSON.stringify({ name, ...fields }, removedAsNull) });
    print(isJson ? `${reply.text}\n` : savedText(answerOf(reply)));
    return 0;
  });
}

function savedText({ name, outcome, changed }: SavedQueue): string {
  if (outcome === 'created') return `queue ${name} is created\n`;
  return outcome === 'updated' ? `queue ${name} is updated: ${changed.join(', ')}\n` : `queue ${name} already exists\n`;
}
