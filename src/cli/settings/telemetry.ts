/** Settings for metrics and traces. Those that Dkron also has keep its names. */
import { everywhere, flag, type Row, served } from './row.ts';
import { integer, readDatadogTags, readReachableAddress, readWebAddress } from './text.ts';

export const TELEMETRY_SETTINGS = {
  'job-metrics': {
    key: 'jobMetrics',
    placeholder: 'N',
    standards: served('0'),
    allowed: '0 to 10000',
    help: 'jobs that /metrics shows one by one, the first by name; each costs Prometheus three series',
    read: integer(0, 10_000),
  },
  'statsd-addr': {
    key: 'statsd',
    placeholder: 'HOST:PORT',
    standards: everywhere(''),
    allowed: 'host:port of a StatsD server',
    help: 'where metrics go by UDP every 10 s, for StatsD',
    meaning:
      'where metrics go by UDP every 10 s, as `carillon.<node>.<metric>.<labels>`. `/metrics` shows the same, whatever this says',
    read: readReachableAddress,
    none: null,
  },
  'dog-statsd-addr': {
    key: 'dogStatsd',
    placeholder: 'HOST:PORT',
    standards: everywhere(''),
    allowed: 'host:port of a Datadog agent',
    help: 'where metrics go by UDP every 10 s, for Datadog',
    meaning: 'where metrics go by UDP every 10 s, as `carillon.<metric>` with the node and all labels as tags',
    read: readReachableAddress,
    none: null,
  },
  'dog-statsd-tags': {
    key: 'dogStatsdTags',
    placeholder: 'K:V',
    standards: everywhere(''),
    allowed: 'key:value, any number of times; without blanks, | and #',
    isRepeatable: true,
    help: 'tag of all metrics for Datadog, repeatable',
    meaning: 'tags of all metrics for Datadog; in the variable separated by commas, in the file a list',
    read: readDatadogTags,
  },
  'dkron-metrics': flag('dkronMetrics', everywhere('false'), {
    help: 'show and send metrics by the names of Dkron as well, for dashboards that exist',
    meaning:
      'adds metrics by the names of Dkron, for dashboards that exist: `dkron_job_executions_succeeded_total` and `…_failed_total` on `/metrics`, for as many jobs as `job-metrics` says; `dkron.grpc.execution_done`, `set_job`, `get_job` and `delete_job` for StatsD',
  }),
  'otel-endpoint': {
    key: 'otelEndpoint',
    placeholder: 'URL',
    standards: everywhere(''),
    allowed: 'an address that begins with http:// or https://, such as http://127.0.0.1:4318',
    help: 'where traces of runs go, by OpenTelemetry (OTLP over HTTP)',
    meaning:
      'where traces of runs go, by OTLP over HTTP; the same on all nodes. Without it `OTEL_EXPORTER_OTLP_ENDPOINT` counts. See [traces](../operations.md#traces). `OTEL_EXPORTER_OTLP_HEADERS`, `OTEL_SERVICE_NAME`, `OTEL_RESOURCE_ATTRIBUTES` and `OTEL_SDK_DISABLED` count too. While the collector is away, traces wait; after a change of the leader some may come twice, with the same ids',
    read: readWebAddress,
    alias: 'OTEL_EXPORTER_OTLP_ENDPOINT',
  },
} as const satisfies Record<string, Row>;
