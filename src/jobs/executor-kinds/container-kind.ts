/** The options of the `container` executor, and the option parsers that the `kubernetes` executor shares. */

import { tryParseJson } from '../../base/json/try-parse.ts';
import { choice, duration, type OptionDocs, parsed, requiredOption, size, text } from '../options/option.ts';
import { splitWords } from '../options/split-words.ts';
import { readVariables, type Variables } from '../values/variables.ts';
import { executorKind } from './executor-kind.ts';

const COMMAND_SYNTAX = 'words with closed quotes and no operators of a shell, such as sh -c "a | b"; or a JSON list';

export const COMMAND_OPTION = words({
  isCommandLine: true,
  meaning: 'the container\'s command, split into words; use `sh -c "…"` for a shell',
  standard: 'set by the image',
  form: { label: 'Command', placeholder: 'echo hello' },
});

export const CONTAINER = executorKind({
  label: 'Container',
  meaning:
    'runs a container with Docker or Podman, then removes it. If `DOCKER_HOST` uses `tcp://`, `DOCKER_TLS_VERIFY` and `DOCKER_CERT_PATH` also apply',
  task: 'image',
  payload: null,
  hasMemoryLimit: true,
  options: {
    image: requiredOption(text({ meaning: 'the image', form: { label: 'Image', placeholder: 'alpine:3.22' } })),
    command: COMMAND_OPTION,
    env: environment({
      meaning: 'environment variables, as an object or as `A=1,B=2`',
      form: { label: 'Variables', placeholder: 'A=1,B=2' },
    }),
    volumes: parsed(
      {
        meaning: 'comma-separated mounts: `/host/folder:/folder`, `name:/folder` or `/host/folder:/folder:ro`',
        form: { label: 'Volumes', placeholder: '/srv/reports:/reports' },
      },
      { type: 'list', parse: parseVolumes, allowed: 'source:/folder,source:/folder:ro', otherwise: [] },
    ),
    entrypoint: words({ isCommandLine: true, meaning: "overrides the image's entry point" }),
    user: text({ meaning: '`user` or `user:group` in the container', standard: 'set by the image' }),
    cwd: text({ meaning: "the command's working directory", standard: 'set by the image' }),
    network: text({
      meaning: 'the network, such as `host`, `none` or a network name',
      standard: "the engine's default",
    }),
    pull: choice(
      {
        meaning: 'when to pull the image; `missing` pulls it only if the node does not have it',
        standard: '`missing`',
      },
      ['missing', 'always', 'never'],
      'missing',
    ),
    auth_file: text({
      meaning: 'registry credentials file on the node, as written by `docker login`; credential helpers are not run',
      standard: '`config.json` in `DOCKER_CONFIG` or in `~/.docker`',
    }),
    timeout: duration({ meaning: 'time limit for each attempt, including the image pull' }),
    mem_limit: size({ meaning: 'how much memory the container may use' }),
  },
});

/** An option that takes a command line, which is split into words, or a JSON list of strings. */
export function words(about: OptionDocs) {
  return parsed(about, { type: 'string', parse: parseWords, allowed: COMMAND_SYNTAX, otherwise: [] });
}

export function environment(about: OptionDocs) {
  const parse = (given: string): Variables | undefined => {
    const read = readVariables(given);
    return typeof read === 'string' ? undefined : read;
  };
  return parsed(about, {
    type: 'object of strings',
    parse,
    allowed: 'NAME=value,NAME=value, or an object of strings',
    otherwise: {},
  });
}

export function parseWords(given: string): readonly string[] | undefined {
  if (given.startsWith('[')) return parseList(given);
  const split = splitWords(given);
  // No shell is involved, so an operator and everything after it would be silently dropped.
  return split === undefined || split.operator !== null ? undefined : split.words;
}

function parseVolumes(given: string): readonly string[] | undefined {
  const volumes = given.startsWith('[') ? parseList(given) : given.split(',').map((volume) => volume.trim());
  const all = volumes?.filter((volume) => volume !== '');
  return all?.every((volume) => /^[^:]+:\/[^:]*(:[a-zA-Z,]+)?$/.test(volume)) ? all : undefined;
}

function parseList(given: string): readonly string[] | undefined {
  const list = tryParseJson(given);
  return Array.isArray(list) && list.every((one) => typeof one === 'string') ? list : undefined;
}
