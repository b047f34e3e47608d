/** A first-in, first-out queue in a ring buffer that grows as needed. */

/** Must be a power of two. */
const INITIAL_CAPACITY = 16;

export class Ring<Item> {
  #items: (Item | undefined)[] = new Array<Item | undefined>(INITIAL_CAPACITY);
  #head = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get head(): Item | undefined {
    return this.#items[this.#head];
  }

  push(item: Item): void {
    if (this.#size === this.#items.length) this.#grow();
    this.#items[(this.#head + this.#size) & (this.#items.length - 1)] = item;
    this.#size++;
  }

  shift(): Item | undefined {
    if (this.#size === 0) return undefined;
    const item = this.#items[this.#head];
    this.#items[this.#head] = undefined;
    this.#head = (this.#head + 1) & (this.#items.length - 1);
    this.#size--;
    return item;
  }

  clear(): void {
    this.#items = new Array<Item | undefined>(INITIAL_CAPACITY);
    this.#head = 0;
    this.#size = 0;
  }

  #grow(): void {
    const items = new Array<Item | undefined>(this.#items.length * 2);
    for (let index = 0; index < this.#size; index++) {
      items[index] = this.#items[(this.#head + index) & (this.#items.length - 1)];
    }
    this.#items = items;
    this.#head = 0;
  }
}
