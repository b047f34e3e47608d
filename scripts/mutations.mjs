// The mutation operators for mutation testing. Each mutation is a small edit to a built file that still parses.
import { parseSync } from 'vite';

/** The kinds of mutation that change a condition. */
export const CONDITION_KINDS = [
  'comparison reversed',
  'boundary moved',
  'and/or swapped',
  'operand removed',
  'branch skipped',
  'condition negated',
];
const REVERSED = { '<': '>', '>': '<', '<=': '>=', '>=': '<=', '===': '!==', '!==': '===' };
const MOVED = { '<': '<=', '<=': '<', '>': '>=', '>=': '>' };
const OTHER_METHOD = { max: 'min', min: 'max', some: 'every', every: 'some' };
/** Logging and assertions, which are not mutated. */
const IGNORED_CALLEE = /(^|[.#])log\.\w+$|^(assert(\.\w+)?|unreachable)$/;
const HELPER = /^__/;
/** Batch sizes for yielding to the event loop, which do not affect results. */
const PER_TURN = /_PER_TURN\b/;

/**
 * @returns `mutations`, each `{ kind, start, end, text }`, where `text` replaces the range from `start` to `end`.
 * `ignored` counts those omitted in logging, assertions, batch sizes and compiler helpers.
 */
export function mutationsIn(code) {
  const mutations = [];
  let ignored = 0;
  const visit = (node, parent, context) => {
    const { isInFunction } = context;
    const isIgnored = context.isIgnored || isWithoutEffect(node, code);
    const found = [...(RULES[node.type]?.(node, { code, parent, isInFunction }) ?? [])];
    if (isIgnored) ignored += found.length;
    else mutations.push(...found);
    const inner = { isIgnored, isInFunction: isInFunction || /Function/.test(node.type) };
    for (const child of Object.values(node).flat()) if (child?.type !== undefined) visit(child, node, inner);
  };
  const { program, errors } = parseSync('built.js', code);
  if (errors.length > 0) throw new Error(errors[0].message);
  visit(program, null, { isIgnored: false, isInFunction: false });
  return { mutations, ignored };
}

/** Draws a seeded sample. Unless it is uniform, kinds take turns, so that the most frequent does not dominate. */
export function choose(mutations, { count, seed, isUniform = false }) {
  let state = seed;
  const random = () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
  const turns = new Map();
  const interleaved = mutations
    .map((mutation) => ({ mutation, order: random() }))
    .sort((left, right) => left.order - right.order)
    .map(({ mutation, order }) => {
      const turn = turns.get(mutation.kind) ?? 0;
      turns.set(mutation.kind, turn + 1);
      return { mutation, order: isUniform ? order : turn + order };
    });
  return interleaved
    .sort((left, right) => left.order - right.order)
    .slice(0, count)
    .map(({ mutation }) => mutation);
}

/** Mutation operators by AST node type. */
const RULES = {
  *BinaryExpression({ operator, left, right }, { code }) {
    // Parentheses are not part of any AST node, so replace only the operator.
    const start = left.end + code.slice(left.end, right.start).indexOf(operator);
    const location = { start, end: start + operator.length };
    if (operator in REVERSED) yield { kind: 'comparison reversed', ...location, text: REVERSED[operator] };
    if (operator in MOVED) yield { kind: 'boundary moved', ...location, text: MOVED[operator] };
    if (operator === '-' || (operator === '+' && !isText(left) && !isText(right)))
      yield { kind: 'sign changed', ...location, text: operator === '-' ? '+' : '-' };
  },
  *LogicalExpression({ operator, left, right }, { code }) {
    if (operator === '??') {
      yield { kind: 'value ignored', ...locationOf(left), text: 'undefined' };
      return;
    }
    const start = left.end + code.slice(left.end, right.start).indexOf(operator);
    yield { kind: 'and/or swapped', start, end: start + 2, text: operator === '&&' ? '||' : '&&' };
    for (const part of [left, right])
      yield { kind: 'operand removed', ...locationOf(part), text: String(operator === '&&') };
  },
  IfStatement: conditionMutations,
  ConditionalExpression: conditionMutations,
  *ExpressionStatement({ expression }) {
    const call = expression.type === 'AwaitExpression' ? expression.argument : expression;
    const isCall = call.type === 'CallExpression' && call.callee.type !== 'Super';
    if (isCall || call.type === 'ChainExpression')
      yield { kind: 'call removed', ...locationOf(expression), text: 'undefined' };
  },
  *CallExpression({ callee, arguments: args }) {
    const method = callee.type === 'MemberExpression' && !callee.computed ? callee.property : undefined;
    if (Object.hasOwn(OTHER_METHOD, method?.name ?? ''))
      yield { kind: 'method changed', ...locationOf(method), text: OTHER_METHOD[method.name] };
    if (method?.name === 'filter' && args.length > 0)
      yield { kind: 'filter ignored', ...locationOf(args[0]), text: '() => true' };
    for (const { type, properties } of args) {
      if (type !== 'ObjectExpression') continue;
      for (const property of properties.filter((member) => member.type === 'Property'))
        yield { kind: 'option removed', ...locationOf(property), text: '...{}' };
    }
  },
  *SpreadElement(node, { parent }) {
    if (parent.type === 'ObjectExpression') yield { kind: 'option removed', ...locationOf(node), text: '...{}' };
  },
  *Literal(node, { parent, isInFunction }) {
    const { value } = node;
    const location = locationOf(node);
    if (typeof value === 'boolean') yield { kind: 'boolean flipped', ...location, text: String(!value) };
    if (typeof value === 'number')
      yield { kind: 'constant changed', ...location, text: String(value < 10 ? value + 1 : value * 10) };
    const isEntry = parent.type === 'ArrayExpression' || (parent.type === 'Property' && parent.value === node);
    // Skip strings with spaces, which are human-readable text.
    if (typeof value === 'string' && /^\S+$/.test(value) && isEntry && !isInFunction)
      yield { kind: 'table entry changed', ...location, text: JSON.stringify(`${value}~`) };
  },
};

function* conditionMutations({ test }, { code }) {
  yield { kind: 'branch skipped', ...locationOf(test), text: 'false' };
  // Binary and logical expressions have their own mutation operators.
  if (!['BinaryExpression', 'LogicalExpression'].includes(test.type))
    yield { kind: 'condition negated', ...locationOf(test), text: `!(${code.slice(test.start, test.end)})` };
}

function isText({ type, value, operator, left, right }) {
  if (type === 'BinaryExpression' && operator === '+') return isText(left) || isText(right);
  return type === 'TemplateLiteral' || typeof value === 'string';
}

function isWithoutEffect(node, code) {
  const textOf = ({ start, end }) => code.slice(start, end);
  if (node.type === 'VariableDeclarator') return HELPER.test(node.id.name ?? '') || PER_TURN.test(textOf(node.id));
  if (node.type === 'IfStatement') return PER_TURN.test(textOf(node.test));
  if (node.type === 'ExpressionStatement') return isWithoutEffect(node.expression, code);
  return node.type === 'CallExpression' && IGNORED_CALLEE.test(textOf(node.callee));
}

function locationOf({ start, end }) {
  return { start, end };
}
