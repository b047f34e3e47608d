// biome-ignore-all lint/style/noParameterProperties: NestJS injects providers through them
import { setTimeout } from 'node:timers/promises';
import { createClient, runType, type WorkContext, type Worker } from '@carillon/client';
import { Controller, Injectable, Module, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';

interface Photo {
  readonly id: string;
}

/** Producers need only this provider. */
@Injectable()
class Queues {
  readonly #carillon = createClient();
  readonly media = this.#carillon.getQueue('media').types({
    thumbnail: runType<Photo, string>({ retries: 2, retry: { jitter: 0.5 } }),
  });

  async onModuleInit(): Promise<void> {
    await this.#carillon.queue('media');
  }

  /** The last hook of a shutdown, so requests and handlers can enqueue until they have finished. */
  onApplicationShutdown(): Promise<void> {
    return this.#carillon.close();
  }
}

/** A handler is a method of an ordinary provider. */
@Injectable()
class Thumbnails {
  async make({ id }: Photo, { log, signal }: WorkContext): Promise<string> {
    log(`resizing ${id}`);
    await setTimeout(2_000, undefined, { signal });
    return `${id}.webp`;
  }
}

/** Omit this provider from a process that should only enqueue. */
@Injectable()
class MediaWorker {
  #worker: Worker | undefined;

  constructor(
    private readonly queues: Queues,
    private readonly thumbnails: Thumbnails,
  ) {}

  onApplicationBootstrap(): void {
    this.#worker = this.queues.media.work({
      slots: 4,
      handlers: { thumbnail: (photo, context) => this.thumbnails.make(photo, context) },
    });
  }

  /** The first hook of a shutdown, so running handlers can still use the providers of imported modules. */
  async onModuleDestroy(): Promise<void> {
    await this.#worker?.close({ timeout: '25s' });
  }
}

@Controller('photos')
class Photos {
  constructor(private readonly queues: Queues) {}

  @Post()
  async upload(): Promise<{ run: string }> {
    return { run: await this.queues.media.thumbnail.enqueue({ id: crypto.randomUUID() }) };
  }
}

@Module({ controllers: [Photos], providers: [Queues, Thumbnails, MediaWorker] })
class AppModule {}

const app = await NestFactory.create(AppModule);
await app.enableShutdownHooks().listen(process.env['PORT'] ?? 3000, '127.0.0.1');
