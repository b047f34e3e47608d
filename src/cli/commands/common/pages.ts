/** The client's pagination, typed by operation. */
import type { OperationName } from '../../../api/operation-table.ts';
import * as untyped from '../../../client/pagination.ts';
import type { ItemOf } from '../../../client/typed-call.ts';
import type { Session } from './session.ts';
import type { Call, Reply } from './typed-calls.ts';

export const fetchList: <Name extends OperationName>(
  session: Pick<Session, 'ask' | 'warn'>,
  call: Call<Name>,
  range: Parameters<typeof untyped.fetchList>[2],
) => Promise<Reply<Name>> = untyped.fetchList;

export const fetchPages = untyped.fetchPages as <Name extends OperationName>(
  session: Pick<Session, 'ask'>,
  call: Call<Name>,
  limit: number,
  isWanted?: (cursor: string) => boolean,
  isCounted?: (item: ItemOf<Name>) => boolean,
) => Promise<{ readonly items: readonly ItemOf<Name>[]; readonly next: string | null; readonly text: string }>;

export const everyItem = untyped.everyItem as <Name extends OperationName>(
  session: Pick<Session, 'ask'>,
  call: Call<Name>,
) => AsyncGenerator<ItemOf<Name>>;
