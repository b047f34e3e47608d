/** Template functions, named as in Go's `text/template`. `json` is an addition. */

/** `isFit` means that the text is already escaped and must not be escaped again. */
export type TemplateFunction = (values: readonly string[]) => { readonly text: string; readonly isFit: boolean };

export const FUNCTIONS: Readonly<Record<string, TemplateFunction>> = {
  eq: ([value = '', ...others]) => truth(others.includes(value)),
  ne: ([value, other]) => truth(value !== other),
  not: ([value = '']) => truth(!isTrue(value)),
  and: (values) => plain(values.find((value) => !isTrue(value)) ?? values.at(-1) ?? ''),
  or: (values) => plain(values.find(isTrue) ?? values.at(-1) ?? ''),
  html: ([value = '']) => escaped(value.replace(/[&<>"']/g, (mark) => `&#${mark.charCodeAt(0)};`)),
  js: ([value = '']) => escaped(insideJson(value)),
  json: ([value = '']) => escaped(JSON.stringify(value)),
  urlquery: ([value = '']) => escaped(encodeURIComponent(value)),
  printf: ([format = '', ...values]) => {
    const left = [...values];
    const isQuoted = format.includes('%q');
    const text = format.replace(/%([%sqv])/g, (_all, verb: string) => {
      if (verb === '%') return '%';
      const value = left.shift() ?? '';
      return verb === 'q' ? JSON.stringify(value) : value;
    });
    return { text, isFit: isQuoted };
  },
};

/** Escapes a value for use inside a JSON string. */
export function insideJson(value: string): string {
  return JSON.stringify(value).slice(1, -1);
}

/** Unlike Go, treats "false" as false. Dkron's `Success` is a string, so that is what template authors intend. */
export function isTrue(text: string): boolean {
  return text !== '' && text !== 'false';
}

function plain(text: string) {
  return { text, isFit: false };
}

function escaped(text: string) {
  return { text, isFit: true };
}

function truth(value: boolean) {
  return plain(String(value));
}
