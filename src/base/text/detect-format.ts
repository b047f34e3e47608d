/** Recognises formats that users send by mistake instead of JSON, so that the error can say how to convert them. */

const SAMPLE_CHARACTERS = 8_192;

/**
 * Returns the format and a remedy, worded to follow "it looks like", such as "YAML: yq -o=json FILE writes it as JSON".
 * Returns undefined for malformed JSON or an unknown format.
 */
export function describeFormat(text: string): string | undefined {
  const lines = text
    .slice(0, SAMPLE_CHARACTERS)
    .trimStart()
    .split(/\r?\n/)
    .filter((line) => !/^\s*(?:#.*)?$/.test(line));
  return FORMATS.find(({ isIt }) => isIt(lines))?.description(lines.join('\n'));
}

/** If the bytes are compressed, returns the format and the tool that unpacks it. */
export function describeCompression(bytes: Uint8Array): string | undefined {
  const head = Buffer.from(bytes.subarray(0, 6)).toString('hex');
  const format = COMPRESSED.find(([magic]) => magic.test(head));
  return format && `is compressed with ${format[1]}: unpack it first with ${format[2]}`;
}

const COMPRESSED: readonly (readonly [magic: RegExp, format: string, tool: string])[] = [
  [/^1f8b/, 'gzip', 'gunzip'],
  [/^504b0304/, 'zip', 'unzip'],
  [/^28b52ffd/, 'zstd', 'unzstd'],
  [/^fd377a585a00/, 'xz', 'unxz'],
  // Match more than the magic `BZh`, with which a password could start.
  [/^425a683[1-9]3141/, 'bzip2', 'bunzip2'],
];

interface Format {
  /** Receives the lines without blank lines and comments. */
  readonly isIt: (lines: readonly string[]) => boolean;
  readonly description: (text: string) => string;
}

const CRON_LINE = /^\s*(?:(?:[\d*][\d*,/-]*\s+){2}(?:[\d*a-z][\w*,/-]*\s+){3}|@[a-z]+\s+)[\w./~$([{"'\\!:]/i;

/** The first match wins. */
const FORMATS: readonly Format[] = [
  {
    isIt: ([first = '']) => /^<(?:!doctype html|html|head|body)\b/i.test(first),
    description: (text) => {
      const title = /<title>\s*([^<]{1,100}?)\s*<\/title>/i.exec(text)?.[1];
      return `a web page${title === undefined ? '' : ` (${title})`}, as a failed download leaves it: fetch the file again`;
    },
  },
  format(/^<[?!a-z]/i, 'XML: write it as JSON'),
  format(/^--\S+$/, 'a form with a file in it: send the file alone, as curl --data-binary @FILE does', 'Content-'),
  format(/^[\w.%+-]+=[^&\s]*&[\w.%+-]+=\S*$/, 'the fields of a form: send a JSON object, as curl --json does'),
  format(/^(?:FIELD|NAME|JOB|RUN|ID) {2,}[A-Z]/, 'a table that carillon prints for people: add --json to that command'),
  {
    isIt: (lines) => lines.some((line) => CRON_LINE.test(line)) && lines.every((line) => !/^\s*[{}[\]]/.test(line)),
    description: () =>
      'a crontab: write each line as a job, {"name": "backup", "schedule": "0 3 * * *", "command": "./backup.sh"}',
  },
  format(
    /^(?:%YAML|---(?:\s|$)|(?:- +)?(?:"[^"]+"|'[^']+'|[\w./-]+) *:(?:\s|$))/,
    'YAML: yq -o=json FILE writes it as JSON',
  ),
  format(
    /^(?:\[{1,2}[a-z][\w. "-]*\]{1,2}\s*$|(?:export +)?[a-z][\w.-]* *= *\S)/i,
    'TOML, or lines of name = value: write it as a JSON object',
  ),
  {
    isIt: ([header = '', row = '']) =>
      [',', ';', '\t'].some((separator) => {
        const columns = header.split(separator).length;
        return /^["\w]/.test(header) && columns > 1 && row.split(separator).length >= columns;
      }),
    description: () => 'CSV: write a JSON list with an object for each row',
  },
];

/** A format recognised by a pattern for its first line and, optionally, a prefix of its second. */
function format(pattern: RegExp, description: string, second = ''): Format {
  return {
    isIt: ([first = '', next = '']) => pattern.test(first) && next.startsWith(second),
    description: () => description,
  };
}
