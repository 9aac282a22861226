// Connects the client package's API to a daemon on a temporary socket, whose handlers the test supplies.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { type ConnectOptions, type Connection, connect } from "../../../deploy/client/index.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { LocalService, VersionResponse } from "../../../proto/gen/local.ts";
import { VERSION } from "../../../proto/model/levels.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { RpcServer, localCaller, sameAccess } from "../../../proto/rpc/server.ts";

export interface ScriptedDaemon {
  readonly local: Partial<Handlers<typeof LocalService>>;
  readonly control: Partial<Handlers<typeof ControlService>>;
}

export async function scriptedConnection(
  t: TestContext,
  daemon: ScriptedDaemon,
  options: ConnectOptions = {},
): Promise<Connection> {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-scripted-"));
  const server = new RpcServer({ logger: silentLogger, callerOf: localCaller });
  const local = { version: () => Promise.resolve(VersionResponse.create({ version: VERSION })), ...daemon.local };
  for (const [service, handlers] of [
    [LocalService, local],
    [ControlService, daemon.control],
  ] as const) {
    const methods = Object.fromEntries(Object.entries(service).filter(([name]) => name in handlers));
    server.add(methods, handlers, sameAccess(methods, ["local"]));
  }
  await server.listenUnix(join(dir, "socket"));
  const connection = await connect({ env: {}, ...options, host: `unix://${dir}/socket` });
  t.after(async () => {
    connection.close();
    await server.close(100);
    rmSync(dir, { recursive: true });
  });
  return connection;
}
