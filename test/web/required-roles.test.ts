import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OPERATIONS, type OperationName } from '../../src/api/operation-table.ts';
import { REQUIRED_ROLES } from '../../web/api/required-roles.ts';

test('the page offers an operation to those whom the servers let do it', () => {
  const roles = Object.keys(REQUIRED_ROLES).map((name) => [name, OPERATIONS[name as OperationName].role]);

  assert.deepEqual(REQUIRED_ROLES, Object.fromEntries(roles));
});
