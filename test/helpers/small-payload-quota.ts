import type { TestContext } from 'node:test';
import { PAYLOAD_QUOTA } from '../../src/scheduler/state/model/payload-rows.ts';

/** Lowers the number of payloads in the quota until the test ends, since filling the real one takes seconds. */
export function shrinkPayloadQuota(context: TestContext, count: number): void {
  const real = { ...PAYLOAD_QUOTA };
  Object.assign(PAYLOAD_QUOTA, { count });
  context.after(() => void Object.assign(PAYLOAD_QUOTA, real));
}
