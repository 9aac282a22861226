// Reads and writes sysctls in the host's network namespace. The network thread handles other namespaces.

import { writeFile } from "node:fs/promises";
import { readTextIfExists } from "../../proto/base/optional-files.ts";

/**
 * `name` is a path such as "net/ipv4/ip_forward". Returns undefined if the interface is gone or the kernel lacks the
 * feature.
 */
export async function readSysctl(name: string): Promise<string | undefined> {
  return (await readTextIfExists(`/proc/sys/${name}`))?.trim();
}

export async function writeSysctl(name: string, value: string): Promise<void> {
  if ((await readSysctl(name)) !== value) await writeFile(`/proc/sys/${name}`, value);
}
