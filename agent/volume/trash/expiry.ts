// Empties the trash of a node that has left its cluster, where no leader sends purge jobs.

import { statfs } from "node:fs/promises";
import { TRASH_PERIOD_DEFAULT_MS } from "../../../proto/model/trash.ts";
import type { NodeTrash } from "./trash.ts";
import { excessBytes } from "./usage.ts";

export async function expireEntries(trash: NodeTrash, nowMs: number, signal: AbortSignal): Promise<void> {
  for (const { id, removedAtMs } of trash.list())
    if (nowMs >= removedAtMs + TRASH_PERIOD_DEFAULT_MS || excessBytes(await statfs(trash.dir)) > 0)
      await trash.purge(id, signal);
}
