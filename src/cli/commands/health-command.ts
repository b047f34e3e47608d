/** `carillon health`: exits with 0 if the node is healthy, 1 if it is unhealthy, and 125 if it does not respond. */
import type { Command } from 'commander';
import { warningsOf } from '../../api/health-checks.ts';
import { CodedError } from '../../base/errors.ts';
import { pluralize } from '../../base/text/pluralize.ts';
import { type ClientReply, type Problem, parseReply, throwIfError } from '../../client/client.ts';
import type { AnswerOf } from '../../client/typed-call.ts';
import { cellText, clientGroup, sessionAction } from './common/session.ts';

const UNHEALTHY = 1;

export function healthCommand(): Command {
  const health = clientGroup('health', "check a node's health").addHelpText(
    'after',
    '\nWarnings, such as an unreachable server or jobs that need attention, go to stderr, or into the response with --json.\nExit status: 0 healthy, 1 unhealthy, 125 no response.',
  );
  return sessionAction(health, async ({ client, isJson, print, warn }) => {
    // Without --json, use the readiness probe: it needs no token and agents serve it too.
    const reply = await client
      .call({ operation: isJson ? 'health' : 'ready', timeoutMs: 10_000 })
      .catch((error: unknown) => {
        throw withAgentAdvice(error, client.url);
      });
    // A 503 from an unhealthy node is a valid response here.
    const { isHealthy, lines, warnings = [] } = read(reply.status === 503 ? reply : throwIfError(reply, client));
    // Scripts compare the output with `healthy`, so only a terminal gets another verdict.
    const isQualified = process.stdout.isTTY && warnings.length > 0;
    const text = isQualified
      ? lines.replace(/^healthy/, `ready, but with ${pluralize(warnings.length, 'warning')}`)
      : lines;
    print(isJson ? `${reply.text}\n` : text);
    if (!isJson) for (const warning of warnings) warn(warning);
    return isHealthy ? 0 : UNHEALTHY;
  });
}

const AGENT_ADVICE =
  'if this is an agent: it serves no HTTP unless it was started with --http-addr, such as 127.0.0.1:8080; ' +
  'to check the agent through a server: carillon cluster members --url http://SERVER:8080';

function withAgentAdvice(error: unknown, url: string): unknown {
  if (!(error instanceof CodedError) || !/^http/i.test(url)) return error;
  const cause = error.cause as NodeJS.ErrnoException | undefined;
  return cause?.code === 'ECONNREFUSED'
    ? new CodedError(error.code, `${error.message}\n${AGENT_ADVICE}`, { cause })
    : error;
}

interface Health {
  readonly isHealthy: boolean;
  readonly lines: string;
  readonly warnings?: readonly string[];
}

function read(reply: ClientReply): Health {
  return reply.text.startsWith('{') ? readDocument(reply) : readProbe(reply);
}

function readDocument(reply: ClientReply): Health {
  const body: Partial<AnswerOf<'health'>> & Problem = parseReply(reply);
  // Over NATS, a node that has not joined a cluster rejects every request and says what it is waiting for.
  if (typeof body.detail === 'string') return { isHealthy: false, lines: `unhealthy\n  ${body.detail}\n` };
  const issues = Array.isArray(body.issues) ? body.issues.map((issue) => `  ${String(issue)}\n`) : [];
  return {
    isHealthy: body.status === 'healthy',
    lines: `${cellText(body.status)}, leader: ${cellText(body.leader_name)}\n${issues.join('')}`,
    warnings: Array.isArray(body.warnings) ? body.warnings.map(String) : [],
  };
}

const PASSED = /^\[\+\] (\S+) ok: (.+)$/gm;

/** Parses the probe output: one line per check (`[-]` if it failed), then `ready` or `not ready`. */
function readProbe({ status, text }: ClientReply): Health {
  const lines = text.trimEnd().split('\n');
  const isHealthy = lines.at(-1) === 'ready';
  if (!isHealthy && lines.at(-1) !== 'not ready') {
    throw new CodedError(
      'invalid',
      `the response is not a health report (status ${status}): does --url lead to Carillon?`,
    );
  }
  const issues = lines.filter((line) => line.startsWith('[-] ')).map((line) => `  ${issueText(line.slice(4))}\n`);
  const passed = [...text.matchAll(PASSED)].map(([, name = '', detail = '']) => ({ name, isOk: true, detail }));
  return {
    isHealthy,
    lines: `${isHealthy ? 'healthy' : 'unhealthy'}\n${issues.join('')}`,
    warnings: warningsOf(passed),
  };
}

/** The `cluster` check exists only while a node is starting, so its failure is reworded as "waiting". */
function issueText(check: string): string {
  return check.replace(/^cluster failed: /, 'waits for its cluster to be ready: ');
}
