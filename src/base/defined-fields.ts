type Defined<Fields> = { readonly [Name in keyof Fields]?: Exclude<Fields[Name], undefined> };

/** Omits the undefined fields, since an optional property is absent when it has no value. */
export function definedFields<Fields extends object>(fields: Fields): Defined<Fields> {
  const defined: Partial<Fields> = {};
  for (const name of Object.keys(fields) as (keyof typeof fields)[])
    if (fields[name] !== undefined) defined[name] = fields[name];
  return defined as Defined<Fields>;
}

/** For building an object field by field, which on a hot path is several times cheaper than spreading. */
export type Writable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] };
