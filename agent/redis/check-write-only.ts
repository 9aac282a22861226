// Verifies that Redis lets the workers' user neither read records nor use the usual commands to delete them.

import { errorText, unavailable } from "../../proto/base/errors.ts";
import type { RedisConnection } from "./connection.ts";
import { clusterKey } from "./keys.ts";

/** Each runs on a key that does not exist. */
const FORBIDDEN: readonly (readonly [command: string, ...afterKey: string[]])[] = [
  ["XRANGE", "-", "+"],
  ["XREVRANGE", "+", "-"],
  ["DUMP"],
  ["DEL"],
  ["UNLINK"],
];

/** Throws Unavailable. */
export async function checkWriteOnly(connection: RedisConnection, signal: AbortSignal): Promise<void> {
  const key = clusterKey(connection.setting, "probe:none");
  const isDenied = (error: unknown): boolean => {
    if (/NOPERM|unknown command/.test(errorText(error))) return true;
    throw error;
  };
  for (const [command, ...args] of FORBIDDEN)
    if (!(await connection.call((client) => client.call(command, key, ...args).then(() => false, isDenied), signal)))
      throw unavailable(
        `Redis at ${connection.setting.address}: the user may run ${command}; give it the write-only ACL from the Redis guide`,
      );
}
