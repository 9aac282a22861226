// The version of the installed restic.

import { type Remote, SHORT } from "./restic.ts";

/** N for version 0.N, and Infinity for any other. */
export async function resticMinor({ repository, restic }: Remote, signal: AbortSignal): Promise<number> {
  const { stdout } = await restic.run(repository, { args: ["version"], access: "read", limits: SHORT }, signal);
  return Number(/^restic 0\.(\d+)/.exec(stdout)?.[1] ?? Infinity);
}
