/** Turns node settings into command-line flags, and loads their values along with the files that they refer to. */
import { readFile } from 'node:fs/promises';
import { type Command, Option } from 'commander';
import type { SsoConfig } from '../api/access/sso-config.ts';
import { isS3, missingS3Package } from '../backup/system-s3-store.ts';
import { CodedError, messageOf, type ValidationError } from '../base/errors.ts';
import { readProxyConfig } from '../base/net/system-proxy-settings.ts';
import { decodeText, parseJsonText } from '../base/text/decode.ts';
import { openZones } from '../jobs/schedule/time/system-zones.ts';
import { isJsonMap, type Json } from '../jobs/values/field-types.ts';
import { buildNotificationConfig } from '../messages/config.ts';
import type { NotificationConfig } from '../messages/sender.ts';
import type { LoadedConfig } from './config-reload.ts';
import { withStoredEncryption } from './encryption-mode.ts';
import { readJoinSettings } from './join-settings.ts';
import { readPassword, readToken } from './secret-bytes.ts';
import { checkSecrets, SecretFileReader } from './secrets.ts';
import { type NodeCommand, REQUIRED } from './settings/definition.ts';
import { cleanEnvironment, environmentWarnings } from './settings/environment.ts';
import type { NotificationSettings } from './settings/notifications.ts';
import { checkSettings, type SettingSources, settingsError } from './settings/read-settings.ts';
import { publicName, withTableNames } from './settings/renamed.ts';
import { type NodeSettings, settingsFor, variableOf } from './settings/table.ts';

/** A copy of the environment at start-up, because the node later sets `CARILLON_` variables for its threads. */
const ENVIRONMENT = cleanEnvironment(process.env);

export type NodeOptions = Readonly<Record<string, string | string[] | boolean>>;

export function addSettingOptions(command: Command, node: NodeCommand): Command {
  for (const [tableName, row, defaultValue] of settingsFor(node)) {
    const name = publicName(tableName);
    const flag = row.placeholder === '' ? `--${name}` : `--${name} <${row.placeholder}>`;
    const option = new Option(flag, `${row.help} (${variableOf(name)}${defaultText(defaultValue)})`);
    if (row.isRepeatable) option.argParser((value: string, before: string[] | undefined) => [...(before ?? []), value]);
    command.addOption(option.hideHelp(row.isHidden === true));
    if (name !== tableName) command.addOption(new Option(flag.replace(name, tableName)).hideHelp());
  }
  return command.option('--config <FILE>', 'JSON settings file, with flag names as keys (CARILLON_CONFIG)');
}

/** Loads the settings and the files they refer to. Throws `settings` with all errors. */
export async function loadSettings<Read extends NodeSettings>(
  node: NodeCommand,
  options: NodeOptions,
): Promise<LoadedConfig<Read>> {
  const sources = await readSources(node, options);
  const { settings: checked, faults } = checkSettings(node, sources, openZones());
  const settings = withStoredEncryption(checked);
  const { secrets, faults: ofFiles } = await checkSecrets(settings);
  const {
    faults: ofJoin = [],
    warnings: joinWarnings = [],
    ...token
  } = node === 'agent' ? await readJoinSettings(settings) : {};
  const all = [...faults, ...ofFiles, ...ofJoin, ...checkS3Package(settings), ...checkArchive(settings)];
  if (all.length > 0) throw settingsError(all);
  const { post, faults: ofMessages, warnings } = await loadNotificationSettings(settings as Read);
  if (ofMessages.length > 0) throw settingsError(ofMessages);
  const { sso, warnings: ofSso } = await loadSsoFile(node, settings as Read);
  const allWarnings = [
    ...secrets.warnings,
    ...environmentWarnings(ENVIRONMENT),
    ...joinWarnings,
    ...ofSso,
    ...warnings,
    ...readProxyConfig(settings as Read, ENVIRONMENT).warnings,
  ];
  const allSecrets = { ...secrets, ...token, warnings: allWarnings };
  return { settings: settings as Read, secrets: allSecrets, post, ...(sso && { sso }) };
}

/** Loads `--sso-file` and the secret files that it refers to. Throws `settings`. Called again on SIGHUP. */
async function loadSsoFile(
  node: NodeCommand,
  { ssoFile, publicUrl, clusterKeyFile }: NodeSettings,
): Promise<{ readonly sso?: SsoConfig; readonly warnings: readonly string[] }> {
  if (ssoFile === '') return { warnings: [] };
  const files = new SecretFileReader();
  const { faults, warnings } = files;
  const document = await files.read('sso-file', ssoFile, readDocument, 'public');
  if (document === undefined) throw settingsError(faults);
  const readSecret = async (field: string, path: string, kind: 'password' | 'token'): Promise<string | undefined> => {
    const file = new SecretFileReader(field);
    const secret = await file.read('sso-file', path, kind === 'token' ? readToken : readPassword);
    faults.push(...file.faults.map((fault) => ({ ...fault, field, allowed: 'a file' })));
    warnings.push(...file.warnings);
    return secret;
  };
  const { readSsoConfig } = await import('./settings/sso-file.ts');
  const sso = await readSsoConfig(document, { publicUrl, readSecret, faults, warnings });
  if (sso.oidc !== null && node === 'server' && clusterKeyFile === '') {
    const message = 'is required with oidc in sso-file, to encrypt sessions';
    faults.push({ field: 'cluster-key-file', value: undefined, allowed: 'the same file on all nodes', message });
  }
  if (faults.length > 0) throw settingsError(faults);
  return { sso, warnings };
}

function checkArchive({
  backupDir,
  backupContinuous,
  awaitRestore,
}: Partial<NodeSettings>): readonly ValidationError[] {
  if (!(backupContinuous || awaitRestore) || backupDir !== '') return [];
  const allowed = 'a directory, or s3://BUCKET/PREFIX';
  return [
    {
      field: 'backup-dir',
      value: undefined,
      allowed,
      message: `is required with ${backupContinuous ? 'backup-continuous' : 'await-restore'}`,
    },
  ];
}

function checkS3Package({ backupDir = '' }: Partial<NodeSettings>): readonly ValidationError[] {
  const message = isS3(backupDir) ? missingS3Package() : undefined;
  if (message === undefined) return [];
  return [{ field: 'backup-dir', value: backupDir, allowed: 'a directory, or s3://BUCKET/PREFIX with it', message }];
}

/** Collects the raw values from flags, environment and settings file. Throws `settings` if the file cannot be read. */
async function readSources(node: NodeCommand, options: NodeOptions): Promise<SettingSources> {
  const flags: Record<string, string | readonly string[]> = {};
  const flagValue = (name: string) => options[new Option(`--${name}`).attributeName()];
  for (const [name] of settingsFor(node)) {
    const value = flagValue(publicName(name)) ?? flagValue(name);
    if (value !== undefined) flags[name] = typeof value === 'boolean' ? String(value) : value;
  }
  const path = (options['config'] as string | undefined) ?? ENVIRONMENT['CARILLON_CONFIG'];
  const file = path === undefined ? undefined : await readSettingsFile(path);
  return { flags, environment: ENVIRONMENT, file: withTableNames(file, 'file') };
}

function defaultText(defaultValue: string): string {
  if (defaultValue === '' || defaultValue === 'false') return '';
  return defaultValue === REQUIRED ? `, ${defaultValue}` : `, default ${defaultValue}`;
}

async function readSettingsFile(path: string): Promise<unknown> {
  try {
    const what = `settings file ${path}`;
    return parseJsonText(decodeText(await readFile(path), what), what);
  } catch (error) {
    const about = error instanceof CodedError ? '' : `settings file ${path}: `;
    throw new CodedError('settings', about + messageOf(error), { cause: error });
  }
}

/** Loads the notification settings and their files. Called again on SIGHUP. */
async function loadNotificationSettings(settings: NotificationSettings): Promise<{
  /** Must not be used if there are errors. */
  readonly post: NotificationConfig;
  readonly faults: readonly ValidationError[];
  readonly warnings: readonly string[];
}> {
  const files = new SecretFileReader();
  const password = await files.read('mail-password-file', settings.mailPasswordFile, readPassword);
  const webhookSecret = (await files.read('webhook-secret-file', settings.webhookSecretFile, readPassword)) ?? '';
  const document = await files.read('messages-file', settings.messagesFile, readDocument);
  const faults: ValidationError[] = [];
  const file = document === undefined ? null : await resolveFileOptions(document, faults, files.warnings);
  const mailPassword = password ?? settings.mailPassword;
  const post = buildNotificationConfig({ ...settings, mailPassword, webhookSecret }, file, faults);
  return { post, faults: [...files.faults, ...faults], warnings: files.warnings };
}

function readDocument(bytes: Uint8Array): { readonly value: Json } | string {
  try {
    return { value: parseJsonText(decodeText(bytes, 'it'), 'it') as Json };
  } catch (error) {
    if (error instanceof CodedError) return `cannot be used: ${messageOf(error)}`;
    throw error;
  }
}

/** Resolves the `_file` options of receivers: `url_file` is the path of a file that contains `url`. */
async function resolveFileOptions(document: Json, faults: ValidationError[], warnings: string[]): Promise<Json> {
  if (!isJsonMap(document) || !isJsonMap(document['receivers'])) return document;
  const receivers = await Promise.all(
    Object.entries(document['receivers']).map(async ([name, given]) => {
      if (!isJsonMap(given)) return [name, given] as const;
      const options = await Promise.all(
        Object.entries(given).map(async ([option, value]) => {
          if (!option.endsWith('_file') || typeof value !== 'string') return [option, value] as const;
          const field = `notifications-file.receivers.${name}.${option}`;
          const files = new SecretFileReader(field);
          const text = await files.read('messages-file', value, readPassword);
          faults.push(...files.faults.map((fault) => ({ ...fault, field, allowed: 'a file' })));
          warnings.push(...files.warnings);
          // Use a placeholder on failure, so that the error is not reported twice.
          return [option.slice(0, -'_file'.length), text ?? 'http://localhost/'] as const;
        }),
      );
      return [name, Object.fromEntries(options)] as const;
    }),
  );
  return { ...document, receivers: Object.fromEntries(receivers) };
}
