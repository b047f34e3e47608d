import type { Command } from 'commander';
import type { SavedQueue } from '../../../api/queues/schemas.ts';
import { parseReply } from '../../../client/client.ts';
import { type ClientFlags, requestAction } from '../common/session.ts';
import { addJobOptions, fieldsOf, type JobFlags, REMOVED } from '../job/put-options.ts';

export function addQueueCreate(queue: Command): void {
  const create = queue
    .command('create')
    .description('create a job with queue defaults; if it exists, change only the fields that are given')
    .argument('<name>', 'queue name');
  addJobOptions(create);
  create.addHelpText(
    'after',
    `
Examples:
  carillon queue create mail
  carillon queue create thumbnails --command ./resize.sh --retries 3`,
  );
  requestAction<ClientFlags & JobFlags>(
    create,
    (flags, name) => ({
      operation: 'queue-put',
      name,
      body: JSON.stringify({ name, ...fieldsOf(flags) }, removedAsNull),
    }),
    (reply) => savedText(parseReply(reply) as SavedQueue),
  );
}

function removedAsNull(_key: string, value: unknown): unknown {
  return value === REMOVED ? null : value;
}

function savedText({ name, outcome, changed }: SavedQueue): string {
  if (outcome === 'created') return `queue ${name} is created\n`;
  return outcome === 'updated' ? `queue ${name} is updated: ${changed.join(', ')}\n` : `queue ${name} already exists\n`;
}
