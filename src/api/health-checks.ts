/** What a node checks of itself, for `/readyz` and `carillon health`. It is ready while all checks are ok. */
export interface Check {
  readonly name: string;
  readonly isOk: boolean;
  readonly detail: string;
}

/** These have a detail only where an operator should look, also while they are ok. */
const WARNING = new Set(['servers', 'state', 'disk']);

export function warningsOf(checks: readonly Check[]): string[] {
  return checks.filter(({ name, isOk, detail }) => isOk && detail !== '' && WARNING.has(name)).map(checkText);
}

export function checkText({ name, detail }: Check): string {
  return `${name}: ${detail}`;
}
