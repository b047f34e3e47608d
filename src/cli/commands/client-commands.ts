/** Registers the client commands, which talk to a running node or work on files. */
import type { Command } from 'commander';

/** The top-level client commands. Each is loaded on demand. */
const COMMANDS: Readonly<Record<string, (typed?: string) => Promise<Command>>> = {
  job: async (typed) => (await import('./job-commands.ts')).jobCommands(typed),
  plan: async () => (await import('./apply/plan-commands.ts')).planCommand(),
  apply: async () => (await import('./apply/plan-commands.ts')).applyCommand(),
  rehearse: async () => (await import('./rehearse/rehearse-command.ts')).rehearseCommand(),
  run: async (typed) => (await import('./run/run-commands.ts')).runCommands(typed),
  workflow: async () => (await import('./workflow/workflow-commands.ts')).workflowCommands(),
  backfill: async () => (await import('./backfill/backfill-commands.ts')).backfillCommands(),
  queue: async (typed) => (await import('./queues/queue-commands.ts')).queueCommands(typed),
  exec: async () => (await import('./exec-command.ts')).execCommand(),
  schedule: async () => (await import('./schedule-commands.ts')).scheduleCommands(),
  cluster: async () => (await import('./cluster/cluster-commands.ts')).clusterCommands(),
  node: async () => (await import('./cluster/cluster-commands.ts')).nodeAdminCommands(),
  limit: async () => (await import('./cluster/cluster-commands.ts')).limitCommands(),
  calendar: async () => (await import('./calendar-commands.ts')).calendarCommands(),
  backup: async () => (await import('./backup/backup-command.ts')).backupCommand(),
  secret: async () => (await import('./secret-commands.ts')).secretCommands(),
  notification: async () => (await import('./notification-commands.ts')).notificationCommands(),
  import: async () => (await import('./import/import-commands.ts')).importCommands(),
  audit: async () => (await import('./audit-command.ts')).auditCommand(),
  migrate: async () => (await import('./cluster/migrate.ts')).migrateCommand(),
  restore: async () => (await import('./backup/restore-command.ts')).restoreCommand(),
  drill: async () => (await import('./backup/drill-command.ts')).drillCommand(),
  token: async () => (await import('./token-commands.ts')).tokenCommands(),
  'join-token': async () => (await import('./cluster/join-tokens.ts')).joinTokenCommands(),
  login: async () => (await import('./login/login-commands.ts')).loginCommand(),
  logout: async () => (await import('./login/login-commands.ts')).logoutCommand(),
  context: async () => (await import('./login/context-commands.ts')).contextCommands(),
  session: async () => (await import('./login/login-commands.ts')).sessionCommands(),
  whoami: async () => (await import('./token-commands.ts')).whoamiCommand(),
  health: async () => (await import('./health-command.ts')).healthCommand(),
  doctor: async () => (await import('./doctor-command.ts')).doctorCommand(),
};

export function isClientCommand(word: string | undefined): word is string {
  return word !== undefined && Object.hasOwn(COMMANDS, word);
}

/** Registers one command. `next` is the following argument, which may be a subcommand. */
export async function registerClientCommand(program: Command, word: string, next?: string): Promise<void> {
  const command = await COMMANDS[word]?.(next);
  if (command !== undefined) program.addCommand(command);
}

export async function registerClientCommands(program: Command): Promise<void> {
  for (const command of await Promise.all(Object.values(COMMANDS).map((load) => load()))) program.addCommand(command);
  const { addSuggestions } = await import('./common/command-group.ts');
  addSuggestions(program, SUGGESTIONS);
}

const LOGS =
  "carillon job logs NAME shows the output of a job's latest run, and carillon run logs ID that of a specific run";
const LISTS = 'carillon job list lists jobs, and carillon run list lists runs';
const NODES = 'carillon cluster members lists the nodes';
const NOTIFICATIONS = 'carillon notification add NAME sets up notifications';

const HISTORY = "carillon audit shows the audit log, and carillon job attempts NAME a job's run history";

const SUGGESTIONS: Readonly<Record<string, string>> = {
  logs: LOGS,
  log: LOGS,
  list: LISTS,
  ls: LISTS,
  ps: 'carillon run list --active lists active runs',
  jobs: 'carillon job list lists jobs',
  runs: 'carillon run list lists runs',
  workflows: 'carillon workflow list lists workflow runs',
  queues: 'carillon queue list lists queues',
  failures: 'carillon run failures lists recent failures',
  stats: 'carillon job stats shows success rates and durations',
  why: 'carillon job why NAME explains the outcome of a scheduled run',
  add: 'carillon job add NAME creates a job',
  edit: 'carillon job update NAME changes a job',
  enqueue: 'carillon queue enqueue NAME adds a run to a queue',
  cancel: 'carillon run cancel ID cancels a run',
  retry: 'carillon run retry ID retries a run, and carillon workflow retry ID a workflow run',
  alert: NOTIFICATIONS,
  notify: NOTIFICATIONS,
  docs: 'every running server has the manual, and carillon --help shows its address',
  export: 'carillon job export prints jobs as YAML',
  put: 'carillon job put creates or replaces a job',
  get: 'carillon job get NAME shows a job',
  stop: 'carillon job stop NAME cancels the runs of a job; Ctrl-C stops a node',
  pause: 'carillon job pause NAME pauses a job',
  history: HISTORY,
  who: HISTORY,
  status: 'carillon cluster status shows the servers, and carillon health checks one node',
  members: NODES,
  nodes: NODES,
  start: 'carillon dev starts a single node, and carillon server starts a cluster server',
};
