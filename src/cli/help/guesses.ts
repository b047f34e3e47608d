/** Advice for commonly guessed options and arguments, which follows the parser's error. */
type Guess = readonly [error: RegExp, advice: string];

const NODE_NAME = /option '--(?:name|nats)\b/;
const HTTP_OPTION = /option '--(?:http-url|method|header|body|expect-)/;
const CALENDAR: Guess = [
  /unknown option '--(?:(?:skip|exclude)-(?:calendar|holiday|date)|holiday)/,
  'to skip the dates of a calendar, use --calendars NAME',
];
const FORMAT: Guess = [/option '--format\b/, 'for machine-readable output, use --json'];

/** These apply to every command that has the suggested flag. */
const OTHER_SPELLINGS: readonly (readonly [error: RegExp, flag: string])[] = [
  [/unknown option '--cron\b/, '--schedule'],
  [/unknown option '--tz\b/, '--timezone'],
  [/unknown option '--since\b/, '--from'],
  [/unknown option '--until\b/, '--to'],
];

const GUESSES: Readonly<Record<string, readonly Guess[]>> = {
  'carillon server': [
    [/option '--dev'/, 'to start a single node: carillon dev'],
    [
      NODE_NAME,
      'to start each of three servers on your NATS: carillon server --node-name NAME --nats-url URL --bootstrap-expect 3',
    ],
  ],
  'carillon apply': [[/option '--dry-run'/, 'to see what would change: carillon plan -f FILE']],
  'carillon audit': [FORMAT],
  'carillon job update': [
    CALENDAR,
    [/option '(?:-l|--(?:select|where|filter|match)\w*)\b/, 'to select jobs by label, use --with-label NAME=VALUE'],
  ],
  'carillon job list': [
    [/option '--(?:command|host|http-url|grep)\b/, 'to search commands and URLs: carillon job list --uses TEXT'],
    [
      /option '--(?:not-run|stale|idle|unused|older|since)/,
      'to list jobs by their last success, oldest first and those without one last: carillon job list --sort last_success',
    ],
  ],
  'carillon job add': [
    CALENDAR,
    [/missing required argument/, 'the name comes first: carillon job add NAME --command COMMAND'],
    [/too many arguments/, "quote a value with spaces, as in --schedule '0 3 * * *'"],
  ],
  'carillon job put': [
    CALENDAR,
    [/option '--[\w-]+-exit-codes/, 'use --executor-config success_exit_codes=CODES or no_retry_exit_codes=CODES'],
    [HTTP_OPTION, "to create an HTTP job: carillon job add NAME --http-url URL --method POST --header 'Name: value'"],
  ],
  'carillon job pause': [
    [
      /option '--from\b/,
      'a pause starts at once; for a later period, list its dates in a blackout calendar: carillon calendar put CALENDAR FILE, then carillon job update NAME --blackout CALENDAR',
    ],
  ],
  'carillon job stats': [FORMAT],
  'carillon job upcoming': [
    FORMAT,
    [
      /too many arguments/,
      "quote a time with spaces, as in --from 'Saturday 22:00'; to list one job's times: carillon schedule preview NAME",
    ],
  ],
  'carillon queue enqueue': [[/too many arguments/, 'to pass a payload: carillon queue enqueue NAME --payload TEXT']],
  'carillon queue retry': [[/option '--failed'/, 'to retry all failed runs: carillon queue retry NAME --all']],
  'carillon run list': [
    [/option '--sort\b/, 'to find the slowest jobs: carillon job stats --sort duration'],
    [/option '--(?:search|grep|query|contains)\b/, 'to find runs by text: carillon run search TEXT'],
    [/option '--stat(?:us|e)\b/, 'to list failed runs: carillon run list --job NAME --failed'],
    [/option '(?:-o'|--(?:csv|jsonl|ndjson|export|output)\b)/, 'to export runs: carillon run list --format csv > FILE'],
    [
      /option '--(?:headers|full|(?:with|include)-(?:payload|header))/,
      'to include payloads and headers, use --payloads',
    ],
  ],
  'carillon secret set': [
    [
      /too many arguments/,
      'other users can see arguments, so type or pipe the value into this command: carillon secret set NAME',
    ],
  ],
};

export function withAdvice(path: string, flags: readonly (string | undefined)[], text: string): string {
  // Commander would list the excess arguments, which may contain a secret.
  const error = text.replace(/^(error: too many arguments.*? but got \d+): .*/s, '$1.\n');
  const spellings = OTHER_SPELLINGS.flatMap(([pattern, flag]): Guess[] =>
    flags.includes(flag) ? [[pattern, `use ${flag}`]] : [],
  );
  const [, advice] = [...(GUESSES[path] ?? []), ...spellings].find(([pattern]) => pattern.test(error)) ?? [];
  return advice === undefined ? error : `${error.split('\n', 1)[0]}; ${advice}\n`;
}
