import { API } from '../../src/api/dispatch.ts';
import type { Operation } from '../../src/api/request.ts';

export function operationOf(name: string): Operation {
  const operation = API.find((one) => one.name === name);
  if (operation === undefined) throw new Error(`there is no operation ${name}`);
  return operation;
}
