// JSON values, and the conventions that Docker's Engine API has for them.

export type Json = string | number | boolean | null | readonly Json[] | { readonly [key: string]: Json };
export type JsonEntries = Readonly<Record<string, Json | undefined>>;

/** An object without the fields that are empty. */
export function compact(fields: JsonEntries): Readonly<Record<string, Json>> {
  const kept = Object.entries(fields).filter(([, value]) => {
    if (value === undefined || value === "" || value === 0 || value === false) return false;
    if (typeof value === "object" && value !== null) return Object.keys(value).length > 0;
    return true;
  });
  return Object.fromEntries(kept) as Record<string, Json>;
}

/** RFC 3339, as Docker prints times; empty for 0. */
export function isoTime(ms: number): string {
  return ms === 0 ? "" : new Date(ms).toISOString();
}
