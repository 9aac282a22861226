// Runs the API server and its listeners with test routes and a manual clock.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { ApiServer } from "../../../../../deploy/daemon/http/server/server.ts";
import type { Backend, Route } from "../../../../../deploy/daemon/http/route.ts";
import { ApiListeners } from "../../../../../deploy/daemon/http/listeners/listeners.ts";
import { parseDaemonOptions } from "../../../../../deploy/daemon/settings/options.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { ApiClient } from "../../../../support/servers/api-client.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

export function folderOf(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-api-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

export async function served(
  t: TestContext,
  routes: Readonly<Record<string, Route>>,
  flags: readonly string[] = [],
  parts: object = {},
): Promise<{ readonly api: ApiClient; readonly clock: ManualClock }> {
  const options = parseDaemonOptions(["--run-dir", folderOf(t), ...flags]).api;
  const clock = new ManualClock();
  const server = new ApiServer({
    routes,
    clock,
    logger,
    backend: Promise.resolve({ clock, logger, ...parts } as unknown as Backend),
  });
  const listeners = await ApiListeners.open({
    ...options,
    activated: [],
    logger,
    accept: (socket) => server.accept(socket),
  });
  t.after(() => listeners.close());
  return { api: new ApiClient(options.sockets[0]), clock };
}
