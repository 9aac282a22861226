// Parses Docker's env file format: one NAME=VALUE per line, with no quoting. Lines that start with # are comments.

/** A name without "=" has no value: the caller looks it up in its own environment. */
export type EnvEntry = readonly [name: string, value: string | undefined];

/** Throws the error from `invalidName` if a name is empty or contains whitespace. Lines are counted from 1. */
export function parseEnvFile(
  lines: readonly string[],
  invalidName: (line: number, name: string) => Error,
): readonly EnvEntry[] {
  return lines.flatMap((written, index): EnvEntry[] => {
    const line = written.trimStart();
    if (line === "" || line.startsWith("#")) return [];
    const [name = ""] = line.split("=", 1);
    if (name === "" || /[ \t]/.test(name)) throw invalidName(index + 1, name);
    return [[name, name === line ? undefined : line.slice(name.length + 1)]];
  });
}
