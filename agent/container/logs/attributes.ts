// Stores a container's log attributes for `service logs --details`. They depend on the image's labels and environment,
// which the task does not have, and only JSON logs repeat them.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import type { LogAttributes } from "../../../proto/gen/streams.ts";

/** In the container's directory. */
const FILE = "log-attributes.json";

export async function writeLogAttributes(dir: string, values: LogAttributes["values"]): Promise<void> {
  if (Object.keys(values).length > 0) await writeAtomic(join(dir, FILE), JSON.stringify(values), { sync: false });
}

export async function readLogAttributes(dir: string): Promise<LogAttributes | undefined> {
  try {
    return { values: JSON.parse(await readFile(join(dir, FILE), "utf8")) as LogAttributes["values"] };
  } catch {
    // Most containers have no attributes, and a file that a host crash left empty must not hide the log.
    return undefined;
  }
}
