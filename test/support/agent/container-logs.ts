// The log directories of a node for tests.

import { join } from "node:path";
import type { ContainerDeps } from "../../../agent/container/deps.ts";
import { LOG_FILE } from "../../../agent/container/files.ts";
import { ContainerLogs } from "../../../agent/container/logs/logs.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";

/** A node that is in no cluster, unless `change` says otherwise. */
export function openLogs(stateDir: string, signal: AbortSignal = new AbortController().signal): ContainerLogs {
  return ContainerLogs.open({ stateDir, clock, random, logger, signal });
}

/** For a fake runtime, which writes no log. */
export const logsInContainerDir: ContainerDeps["logs"] = {
  prepare: ({ dir }) => Promise.resolve({ path: join(dir, LOG_FILE), maxBytes: 0, maxFiles: 1 }),
  pathOf: ({ dir }) => join(dir, LOG_FILE),
  dirOf: () => undefined,
  ended: () => undefined,
  remove: () => Promise.resolve(),
};
