import { isJobName, parseWorkflowId } from '../../jobs/ids.ts';
import {
  MARK_REASON_LENGTH_MAX,
  STEP_MARKS,
  WORKFLOW_STATES,
  type WorkflowState,
} from '../../jobs/workflows/workflow.ts';
import { pageOf } from '../common-schemas.ts';
import { type OperationDefinition, PREVIEW, param, RETRY_PARAMS } from '../operation-definition.ts';
import {
  endOf,
  numberUpTo,
  oneOf,
  past,
  plain,
  type QueryParser,
  shortWait,
  wholeNumber,
  yesOrNo,
} from '../query-parsers.ts';
import type { DateRange, WorkflowCursor } from './reads.ts';
import { RETRIED_WORKFLOW, WHOLE_WORKFLOW_RUN, WORKFLOW_RUN } from './schemas.ts';
import { STEPS_MAX } from './step-order.ts';

const workflowState = oneOf(...WORKFLOW_STATES);

const workflowStates: QueryParser<readonly WorkflowState[]> = {
  allowed: `one or more of ${workflowState.allowed}, separated by commas`,
  read(text) {
    const states = text.split(',').map(workflowState.read);
    return states.every((state) => state !== undefined) ? states : undefined;
  },
};

const DATE = /^\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])$/;

const dates: QueryParser<DateRange> = {
  allowed: 'a date such as 2026-12-01, or a period such as 2026-12-01..2026-12-07 or 2026-12-01..',
  read(text) {
    const [first = '', end = first, ...others] = text.split('..').map((part) =>
      part
        .trim()
        .replaceAll('/', '-')
        .replace(/-(\d)\b/g, '-0$1'),
    );
    const last = end || '9999-12-31';
    return DATE.test(first) && DATE.test(last) && first <= last && others.length === 0 ? { first, last } : undefined;
  },
};

const markReason: QueryParser<string> = {
  allowed: `at most ${MARK_REASON_LENGTH_MAX} characters`,
  read: (text) => (text.length <= MARK_REASON_LENGTH_MAX ? text.trim() : undefined),
};

const workflowCursor: QueryParser<WorkflowCursor> = {
  allowed: 'the `next` of an earlier response',
  read(text) {
    const [at = '', id = '', ...others] = text.split('.');
    const createdMs = wholeNumber.read(at);
    const isValid = createdMs !== undefined && parseWorkflowId(id) !== undefined && others.length === 0;
    return isValid ? { createdMs, id } : undefined;
  },
};

export function writeWorkflowCursor({ createdMs, id }: WorkflowCursor): string {
  return `${createdMs}.${id}`;
}

const stepCursor: QueryParser<string> = {
  allowed: 'the `next_steps` of an earlier response',
  read: (text) => (isJobName(text) ? text : undefined),
};

export const WORKFLOW_OPERATIONS = {
  workflows: {
    does: 'lists workflow runs, newest first',
    role: 'viewer',
    http: ['GET /v1/workflows'],
    nats: 'workflow.list',
    query: {
      job: param(plain, 'workflow runs that this job has started, or that have reached it'),
      state: param(workflowStates, 'comma-separated states'),
      since: param(past, 'workflow runs that started since this time'),
      until: param(endOf(past), 'workflow runs that started by this time'),
      date: param(dates, 'a logical date, or an inclusive period'),
      steps: param(yesOrNo, '`true`: include the steps. A page then ends after about 2000 steps'),
      limit: param(numberUpTo(1_000), 'page size, at most 1000; default: 100'),
      order: param(
        oneOf('created', 'logical'),
        '`logical`: order the newest 20000 by logical time, to which `since` then applies; default: `created`',
      ),
      cursor: param(workflowCursor, 'the `next` of the previous page'),
    },
    answer: pageOf(WORKFLOW_RUN),
    isRead: true,
  },
  workflow: {
    does: 'shows a workflow run with its steps, given its ID or the ID of one of its runs',
    role: 'viewer',
    http: ['GET /v1/workflows/:id'],
    nats: 'workflow.get',
    query: {
      wait: param(shortWait, 'wait up to this long for the whole workflow run to finish'),
      limit: param(numberUpTo(STEPS_MAX), 'number of steps, at most 1000; default: 1000'),
      cursor: param(stepCursor, 'the `next_steps` of the previous response'),
    },
    answer: WHOLE_WORKFLOW_RUN,
    isRead: true,
  },
  'workflow-cancel': {
    does: 'cancels the active runs and waiting steps of a workflow run, without waiting for the runs to stop',
    role: 'runner',
    http: ['POST /v1/workflows/:id/cancel'],
    nats: 'workflow.cancel',
    answer: WHOLE_WORKFLOW_RUN,
    changes: 'runs',
  },
  'workflow-retry': {
    does: 'runs the jobs of a workflow run again that left work undone, and then their descendants, with the same logical time, inputs and parent results',
    role: 'operator',
    http: ['POST /v1/workflows/:id/retry'],
    nats: 'workflow.retry',
    query: {
      from: param(plain, 'run this job and its descendants again instead, whatever their outcome'),
      only: param(plain, 'run only this job again, without its descendants'),
      ...RETRY_PARAMS,
    },
    answer: WHOLE_WORKFLOW_RUN,
    changes: 'runs',
  },
  'workflow-retry-many': {
    does: 'retries the failed workflow runs of a root job in a period, up to 100 per request',
    role: 'operator',
    http: ['POST /v1/jobs/:job/workflows/retry'],
    nats: 'workflow.retry-many',
    query: {
      date: param(dates, 'a logical date, or an inclusive period; required'),
      state: param(
        oneOf('failed', 'incomplete'),
        '`incomplete`: instead, those in which an overlap or a pause skipped a step',
      ),
      preview: PREVIEW,
      cursor: param(workflowCursor, 'the `next` of the previous response'),
    },
    answer: pageOf(RETRIED_WORKFLOW),
    changes: 'runs',
  },
  'workflow-mark': {
    does: 'marks an unsuccessful step as succeeded or skipped and continues with its descendants, or approves or rejects a step',
    role: 'operator',
    http: ['POST /v1/workflows/:id/mark'],
    nats: 'workflow.mark',
    query: {
      step: param(plain, 'the name of the job; required'),
      as: param(oneOf(...STEP_MARKS), 'the decision; required'),
      reason: param(markReason, 'why; shown with the step and in the audit log'),
    },
    answer: WHOLE_WORKFLOW_RUN,
    changes: 'runs',
  },
} as const satisfies Record<string, OperationDefinition>;
