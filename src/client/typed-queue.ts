/** The handles that `Queue.types` returns: named types of work in one queue, each with its payload and run options. */
import { withNearestName } from '../base/text/nearest-name.ts';
import { isRunType, RUN_TYPE_SYNTAX } from '../jobs/runs/run-type.ts';
import type { BatchOptions } from './batches.ts';
import { checkOptions } from './check-options.ts';
import { INHERITED_OPTIONS } from './inherited-options.ts';
import type { QueueRun, RunOptions } from './options.ts';
import { type QueueParts, TypeHandle, withDefaults } from './type-handle.ts';
import type { Handler } from './work/handler.ts';
import type { QueueHandler } from './work/pool.ts';
import { WORK_OPTIONS, type Worker, type WorkOptions } from './worker.ts';

/** The declaration of a type: its handler, and the default options of its runs. */
export interface RunType<Payload = unknown, Result = unknown> extends Omit<RunOptions, 'type' | 'at'> {
  readonly handler?: Handler<Payload, Result> | undefined;
}

/** Declares a type by its payload and result, so that producers need not import its handler. */
export function runType<Payload = unknown, Result = unknown>(
  options: RunType<Payload, Result> = {},
): RunType<Payload, Result> {
  return options;
}

/** Declarations by name. */
export type RunTypes = Readonly<Record<string, RunType<never>>>;

type NameOf<Types> = keyof Types & string;
/** A handler that does not annotate its payload accepts any. */
type PayloadOf<Type> = Type extends { readonly handler?: Handler<infer Payload> | undefined }
  ? [Payload] extends [never]
    ? unknown
    : Payload
  : unknown;
type ResultOf<Type> = Type extends { readonly handler?: ((...all: never[]) => infer Result) | undefined }
  ? Awaited<Result>
  : unknown;
type HandleOf<Type> = TypeHandle<PayloadOf<Type>, ResultOf<Type>>;

/** Makes a misspelt option a compile error, which it otherwise is not in an inferred type. */
export type KnownOptions<Types> = {
  readonly [Name in keyof Types]: { readonly [Option in Exclude<keyof Types[Name], keyof RunType>]: never };
};

/** Each type is a property, unless a member of the queue has its name. `type(name)` works for every name. */
export type TypedQueue<Types extends RunTypes> = QueueOfTypes<Types> & {
  readonly [Name in Exclude<NameOf<Types>, keyof QueueOfTypes<Types>>]: HandleOf<Types[Name]>;
};

/** One run of a batch that mixes types. */
export type TypedRun<Types extends RunTypes> = {
  readonly [Name in NameOf<Types>]: Omit<QueueRun<PayloadOf<Types[Name]>>, 'type'> & { readonly type: Name };
}[NameOf<Types>];

/** Which runs a worker receives, and what handles them. */
export interface TypeHandlers<Types extends RunTypes> {
  /** Default: all declared types. Each needs a handler. */
  readonly types?: readonly NameOf<Types>[] | undefined;
  /** These take precedence over the handlers in the declarations. */
  readonly handlers?: { readonly [Name in keyof Types]?: Handler<PayloadOf<Types[Name]>, ResultOf<Types[Name]>> };
  /** Handles the runs that have no type. Without it, the worker does not receive them. */
  readonly untyped?: Handler<never> | undefined;
}

const TYPE_OPTIONS = ['handler', ...INHERITED_OPTIONS, 'delay', 'key', 'on_same_key', 'key_for', 'inputs'];
const HANDLER_OPTIONS = ['types', 'handlers', 'untyped'];

/** Throws a `TypeError` if a declaration is invalid. */
export function typedQueue<Types extends RunTypes>(parts: QueueParts, types: Types): TypedQueue<Types> {
  const typed = new QueueOfTypes(parts, types);
  for (const name of Object.keys(types))
    if (!Object.hasOwn(typed, name) && (name === 'constructor' || !Object.hasOwn(QueueOfTypes.prototype, name)))
      Object.defineProperty(typed, name, { value: typed.type(name), enumerable: true });
  return typed as TypedQueue<Types>;
}

/** A new member would hide the property of an application's type with that name. */
export class QueueOfTypes<Types extends RunTypes> {
  /** The name of the queue. */
  readonly name: string;
  readonly #queue: QueueParts['queue'];
  readonly #types = new Map<string, { readonly handle: TypeHandle; readonly declared: RunType<never> }>();

  constructor(parts: QueueParts, types: Types) {
    this.name = parts.queue.name;
    this.#queue = parts.queue;
    for (const [name, declared] of Object.entries(types)) {
      if (!isRunType(name)) throw new TypeError(`types(): the name '${name}' is not ${RUN_TYPE_SYNTAX}`);
      if (typeof declared !== 'object' || declared === null)
        throw new TypeError(`type ${name}: declare it with an object such as { handler, retries }`);
      checkOptions(`type ${name}`, declared, TYPE_OPTIONS, 'run');
      const { handler: _handler, ...defaults } = declared;
      this.#types.set(name, { handle: new TypeHandle(parts, name, defaults), declared });
    }
  }

  /** Returns the handle of a type, such as one whose name is in a variable. */
  type<Name extends NameOf<Types>>(name: Name): TypeHandle<PayloadOf<Types[Name]>, ResultOf<Types[Name]>> {
    return this.#find(name).handle as HandleOf<Types[Name]>;
  }

  /** Like `Queue.enqueueMany`, for runs of several types. */
  async enqueueMany(runs: readonly TypedRun<Types>[], options?: BatchOptions): Promise<readonly string[]> {
    const complete = runs.map((run) => {
      const { handler: _handler, ...defaults } = this.#find(run.type).declared;
      return withDefaults(defaults, run as QueueRun, run.type);
    });
    return this.#queue.enqueueMany(complete, options);
  }

  /** Starts a worker that receives only runs of its types. */
  work(options: TypeHandlers<Types> & Omit<WorkOptions, 'types'> = {}): Worker {
    if (typeof options === 'function')
      throw new TypeError('work(options): give each type its handler, in its declaration or in the option handlers');
    checkOptions('work(options)', options, [...WORK_OPTIONS, ...HANDLER_OPTIONS], 'worker');
    const { types, handlers = {}, untyped, ...others } = options;
    const served = this.queueHandler({ types, handlers, untyped });
    return this.#queue.work(served.handler as Handler, { ...others, types: served.types });
  }

  /** Returns an entry for `workMany`, or for the `queues` of the worker command. */
  queueHandler(options: TypeHandlers<Types> & Pick<QueueHandler, 'weight'> = {}): QueueHandler {
    checkOptions('queueHandler(options)', options, [...HANDLER_OPTIONS, 'weight']);
    const { types = [...this.#types.keys()], untyped, weight } = options;
    if (!Array.isArray(types as unknown)) throw new TypeError(`queue ${this.name}: types must be a list of names`);
    const given = new Map<string, unknown>(Object.entries(options.handlers ?? {}));
    for (const name of given.keys()) this.#find(name);
    const handlers = new Map(types.map((name) => [name, given.get(name) ?? this.#find(name).declared.handler]));
    if (untyped !== undefined) handlers.set('', untyped);
    for (const [name, handler] of handlers)
      if (typeof handler !== 'function')
        throw new TypeError(
          name === ''
            ? `queue ${this.name}: untyped must be a function`
            : `type ${name} has no handler: add one to its declaration or to handlers, or list the other types in types`,
        );
    const handler: Handler = (payload, context) => {
      const { type = '' } = context;
      const work = (handlers.get(type) ?? context.fail(`the worker has no handler for the type '${type}'`)) as Handler;
      return work(payload, context);
    };
    return { queue: this.name, handler, types: [...handlers.keys()], weight };
  }

  #find(name: string): { readonly handle: TypeHandle; readonly declared: RunType<never> } {
    const found = this.#types.get(name);
    if (found !== undefined) return found;
    throw new TypeError(`queue ${this.name} has no type ${withNearestName(String(name), [...this.#types.keys()])}`);
  }
}
