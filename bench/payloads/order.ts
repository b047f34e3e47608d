/** The JSON that applications send: the items of an order, with many short keys and values. */
import { randomBytes } from 'node:crypto';

const ITEM_BYTES = 100;

export function orderItems(bytes: number): readonly object[] {
  return Array.from({ length: Math.ceil(bytes / ITEM_BYTES) }, (_none, id) => ({
    id,
    sku: randomBytes(12).toString('hex'),
    name: 'A blue cotton shirt, size M',
    price: 19.9,
    count: 2,
  }));
}
