// Names the namespace and directory of a test file's VMs. If it is killed or its setup throws, the next one removes them.

import { existsSync, readdirSync } from "node:fs";

export const RUN_NAME: string = `tsvm-${process.pid}`;

/** The entries of the directory whose runs have ended. */
export function staleEntries(dir: string): readonly string[] {
  return (existsSync(dir) ? readdirSync(dir) : []).filter((name) => {
    const pid = /^tsvm-(\d+)$/.exec(name)?.[1];
    return pid !== undefined && !existsSync(`/proc/${pid}`);
  });
}
