/** An admin stores, widens, tests and deletes a notification receiver, while other teams do the same and rotate keys. */
import { randomUUID } from 'node:crypto';
import type { Messages, Tested } from '../../../../src/api/notifications/schemas.ts';
import { subscribeToIncidents } from '../incident-receiver.ts';
import { LASTING } from '../reads.ts';
import type { Steps } from './step.ts';

export const RECEIVER_STEPS: Steps = {
  receivers: {
    operations: ['receiver-set', 'receiver-update', 'receiver-delete', 'message-dismiss'],
    checks: ['test-notifications'],
    async run(team) {
      const { admin, witness, coverage } = team.world;
      await subscribeToIncidents(team.world);
      // A name is used once, so that a delayed request cannot affect a later step.
      const name = team.job(String(team.nextSerial()));
      const path = `/v1/receivers/${name}`;
      const key = randomUUID();
      // No job has this label: a fault could leave a notification undelivered, and a restore drops those.
      const body = { type: 'webhook', url: witness.receiverUrl(key), on: 'failed', labels: { team: 'nobody' } };
      const expectListed = async (rule: 'effect' | 'refusal', isListed: boolean): Promise<void> => {
        const { receivers = [] } = await admin.read<Messages>('/v1/messages');
        team.compare(
          rule,
          `whether receiver ${name} is listed`,
          receivers.some((one) => one.name === name),
          isListed,
        );
      };

      await team.send(team.options.operator, `PUT ${path}`, [], body);
      await team.send(admin, `PUT ${path}`, [], { ...body, on: 'faild' });
      await expectListed('refusal', false);
      await team.send(admin, 'POST /v1/messages/dismiss', []);
      const { outcome } = await team.send(admin, `PUT ${path}`, [], body);
      if (outcome === 'refused') return expectListed('refusal', false);
      if (outcome === 'accepted') {
        await expectListed('effect', true);
        const widened = await team.send(admin, `PATCH ${path}`, [], { on: 'problem,resolved' });
        if (widened.outcome === 'accepted') {
          const { receivers = [] } = await admin.read<Messages>('/v1/messages');
          const { on = [] } = receivers.find((one) => one.name === name) ?? {};
          team.compare('effect', `whether receiver ${name} gets all job problems`, on.includes('problem'), true);
        }
        const tested = await admin.send<readonly Tested[]>(`POST /v1/messages/test?receiver=${name}`);
        if (tested.outcome === 'accepted' && tested.body[0]?.error === null) {
          team.compare('effect', `whether the test of ${name} arrived`, witness.notified.has(key), true);
          coverage.add('checked', 'test-notifications');
        }
        // Stays, for the comparison with a restored cluster.
        await team.send(admin, `PUT /v1/receivers/${LASTING}`, [], body);
      }
      const deleted = await team.send(admin, `DELETE ${path}`, []);
      if (outcome === 'accepted' && deleted.outcome === 'accepted') await expectListed('effect', false);
    },
  },
};
