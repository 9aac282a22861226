// Stores a container's log attributes for `service logs --details`. They depend on the image's labels and environment,
// which the task does not have, and only JSON logs repeat them.

import { join } from "node:path";
import { writeAtomic } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import type { LogAttributes } from "../../../proto/gen/streams.ts";

/** In the container's directory. */
const FILE = "log-attributes.json";

export async function writeLogAttributes(dir: string, values: LogAttributes["values"]): Promise<void> {
  if (Object.keys(values).length > 0) await writeAtomic(join(dir, FILE), JSON.stringify(values), { sync: false });
}

export function readLogAttributes(dir: string): Promise<LogAttributes | undefined> {
  // Most containers have no attributes, and a file that a host crash left empty must not hide the log.
  return readJsonFile(join(dir, FILE), { bestEffort: true, decode: (values: LogAttributes["values"]) => ({ values }) });
}
