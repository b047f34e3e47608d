/** Reads Prometheus metrics from the server that served the UI. */
import { useQuery } from '@tanstack/react-query';
import { fetchResponse } from './client.ts';
import { SLOW_POLL_MS } from './queries.ts';

export function useMetrics() {
  const { data } = useQuery({
    queryKey: ['metrics'],
    refetchInterval: SLOW_POLL_MS,
    queryFn: async ({ signal }) => {
      const response = await fetchResponse('/metrics', { signal });
      return { node: response.headers.get('X-Whom'), text: await response.text() };
    },
  });
  const figureOf = (name: string): number | undefined => {
    const found = new RegExp(`^${name} (\\S+)$`, 'm').exec(data?.text ?? '')?.[1];
    return found === undefined ? undefined : Number(found);
  };
  return { node: data?.node ?? null, figureOf };
}
