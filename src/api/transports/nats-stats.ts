/**
 * Statistics for `nats micro stats`. The library counts a request as successful as soon as its handler returns, but
 * ours respond later, so errors and durations are tracked here.
 */
import type { Service, ServiceStats } from '@nats-io/services';
import type { ApiResponse } from '../request.ts';

interface Sum {
  errors: number;
  lastError: string | undefined;
  answers: number;
  tookMs: number;
}

export class EndpointStats {
  readonly #sums = new Map<string, Sum>();

  /** A problem response counts as an error. */
  add(endpoint: string, { isProblem = false, status, body }: ApiResponse, tookMs: number): void {
    const sum = this.#sums.get(endpoint) ?? { errors: 0, lastError: undefined, answers: 0, tookMs: 0 };
    this.#sums.set(endpoint, sum);
    sum.answers += 1;
    sum.tookMs += tookMs;
    if (!isProblem) return;
    sum.errors += 1;
    sum.lastError = `${status}:${(body as { readonly detail?: string }).detail ?? ''}`;
  }

  /** Makes the service report these statistics. */
  serve(service: Service): void {
    const own = service.stats.bind(service);
    service.stats = async () => this.#complete(await own());
  }

  #complete(stats: ServiceStats): ServiceStats {
    const endpoints = stats.endpoints?.map((endpoint) => {
      const sum = this.#sums.get(endpoint.name);
      if (sum === undefined) return endpoint;
      const nanoseconds = Math.round(sum.tookMs * 1e6);
      return {
        ...endpoint,
        num_errors: sum.errors,
        ...(sum.lastError === undefined ? {} : { last_error: sum.lastError }),
        processing_time: nanoseconds,
        average_processing_time: Math.round(nanoseconds / sum.answers),
      };
    });
    return { ...stats, ...(endpoints === undefined ? {} : { endpoints }) };
  }
}
