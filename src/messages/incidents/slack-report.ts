/** Fits an incident report into one Slack message. It omits job names first, then descriptions and details, and only then changes. */
import { asSlackText, truncate } from '../plain-text.ts';
import { NAMES_MAX } from './report.ts';
import { type ChangeText, footerOf, namesLine, type ReportText } from './report-text.ts';

/** After escaping. Together they leave room for the footer within Discord's 2,000 characters. */
const CHARACTERS_MAX = { title: 600, detail: 400, link: 350, command: 250, footer: 300 };
const DESCRIPTION_CHARACTERS_MAX = 600;
const NOTE_CHARACTERS_MAX = 300;
/** A message that has room for fewer names omits the descriptions. */
const DESCRIBED_NAMES_MIN = 10;

export function slackReport(text: ReportText, charactersMax: number): string {
  const { changes } = text;
  const write = (namesMax: number, detailed: number, shown: number): string =>
    [
      ...changes
        .slice(0, shown)
        .map((change, index) =>
          index < detailed ? paragraph(change, namesMax) : escaped(change.title, CHARACTERS_MAX.title),
        ),
      escaped(footerOf(text, shown), CHARACTERS_MAX.footer),
    ].join('\n\n');
  const all = changes.length;
  const layouts: readonly Parameters<typeof write>[] = [
    ...[NAMES_MAX, 20, DESCRIBED_NAMES_MIN].map((names): Parameters<typeof write> => [names, all, all]),
    ...changes.map((_, fewer): Parameters<typeof write> => [3, all - fewer, all]),
    ...changes.map((_, fewer): Parameters<typeof write> => [3, 1, all - fewer]),
  ];
  return write(...(layouts.find((layout) => write(...layout).length <= charactersMax) ?? [0, 1, 1]));
}

function paragraph(text: ChangeText, namesMax: number): string {
  const [link, command] = [asSlackText(text.link), asSlackText(text.command)];
  const parts = [
    escaped(text.detail, CHARACTERS_MAX.detail),
    // A truncated link or command would be wrong.
    link.length > CHARACTERS_MAX.link ? '' : `<${link}|Open in Carillon>`,
    command === '' || command.length > CHARACTERS_MAX.command ? '' : `\`${command}\``,
  ];
  return [
    `*${escaped(text.title, CHARACTERS_MAX.title)}*`,
    parts.filter(Boolean).join(' · '),
    ...(namesMax === 0 ? [] : text.notes.map((note) => escaped(note, NOTE_CHARACTERS_MAX))),
    namesMax < DESCRIBED_NAMES_MIN ? '' : slackDescription(text.description),
    escaped(namesLine(text.change, namesMax), Number.POSITIVE_INFINITY),
  ]
    .filter(Boolean)
    .join('\n');
}

/** Slack turns URLs into links, so a truncated URL is omitted. */
export function slackDescription(description: string): string {
  return escaped(description, DESCRIPTION_CHARACTERS_MAX).replace(/https?:\S*…$/, '…');
}

/** Also defuses code blocks, and the Markdown links of Slack-compatible services. */
function escaped(text: string, charactersMax: number): string {
  const plain = asSlackText(text).replaceAll('`', "'").replaceAll('](', ']\u200b(');
  return truncate(plain, charactersMax).replace(/&[a-z]*…$/, '…');
}
