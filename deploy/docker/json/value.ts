// JSON value types, and the JSON conventions of Docker's Engine API.

export type Json = string | number | boolean | null | readonly Json[] | { readonly [key: string]: Json };
export type JsonObject = Readonly<Record<string, Json>>;
export type JsonEntries = Readonly<Record<string, Json | undefined>>;

/** Omits the fields that are empty, zero or false. */
export function compact(fields: JsonEntries): Readonly<Record<string, Json>> {
  const kept = Object.entries(fields).filter(([, value]) => {
    if (value === undefined || value === "" || value === 0 || value === false) return false;
    if (typeof value === "object" && value !== null) return Object.keys(value).length > 0;
    return true;
  });
  return Object.fromEntries(kept) as Record<string, Json>;
}

/** RFC 3339, as Docker prints times. Empty for 0. */
export function isoTime(ms: number): string {
  return ms === 0 ? "" : new Date(ms).toISOString();
}
