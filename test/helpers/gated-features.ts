/** How a caller asks for each gated feature, on a node from `held-node.ts`. A new feature needs an entry in one of the lists. */
import type { Feature } from '../../src/base/features.ts';
import type { ClientCall } from '../../src/client/client.ts';
import { restoredRun, restoreStep } from './job-restore.ts';

export const GATED_FIELDS: readonly (readonly [Feature, fields: object])[] = [
  ['corrected-defaults', { errexit: true }],
];

export const GATED_REQUESTS: readonly (readonly [Feature, ClientCall])[] = [
  ['type-controls', { operation: 'pause', name: 'orders', query: { type: 'invoice' } }],
  ['type-controls', { operation: 'queue-purge', name: 'orders', query: { type: 'invoice' } }],
  ['run-deletion', { operation: 'runs-delete', query: { all: 'true' } }],
  ['run-expiry', { operation: 'run-many', name: 'mail', body: JSON.stringify({ runs: [{ expires_in: '1h' }] }) }],
  [
    'corrected-defaults',
    {
      operation: 'put',
      query: { stream_position: '42@1798000000000' },
      body: JSON.stringify({ name: 'orders', command: 'true', nats_subjects: ['orders.new'], nats_stream: 'ORDERS' }),
    },
  ],
  [
    'purged-payloads',
    {
      operation: 'job-restore',
      name: 'orders',
      body: JSON.stringify({ restore: restoreStep('0-1', { runs: [restoredRun({ reusesPayload: true })] }) }),
    },
  ],
];

/** Fixes and formats, which no field or request selects. */
export const AUTOMATIC_FEATURES: readonly Feature[] = [
  'attempt-details',
  'converted-backups',
  'queue-actions',
  'queue-order',
  'recorded-errors',
  'recorded-reasons',
  'typed-keys',
];
