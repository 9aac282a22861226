// Runs the Docker Engine API in the daemon. It listens before the agent's components open, because tasks that start
// then may bind-mount its socket. Requests wait until the daemon is ready.

import { abortable, aborted } from "../../../../proto/base/abort.ts";
import { defined } from "../../../../proto/base/assert.ts";
import { linkSockets } from "../../../../proto/base/socket-links.ts";
import { callerName } from "../../../../proto/model/users/user.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { gateRoutes } from "../../access/routes.ts";
import { ApiServer } from "../server/server.ts";
import type { Backend } from "../route.ts";
import { ROUTES } from "../routes.ts";
import type { DaemonContext } from "../../components.ts";
import type { RemoteApi } from "../../remote/api.ts";
import { takeActivatedSockets } from "./socket-activation.ts";
import { ApiListeners } from "./listeners.ts";

export interface EngineApi extends RemoteApi {
  /** Serves requests until the signal aborts. */
  run(
    deps: Pick<Backend, "control" | "local" | "gate" | "components" | "manager" | "role">,
    signal: AbortSignal,
  ): Promise<void>;
}

export async function openEngineApi({ audit, options, clock, logger: parent }: DaemonContext): Promise<EngineApi> {
  const logger = parent.child("api");
  const ready = Promise.withResolvers<Backend>();
  const server = new ApiServer({
    routes: gateRoutes(ROUTES),
    backend: ready.promise,
    onTcpClient: (caller, host) => void audit.connection(caller, "Docker API", host),
    clock,
    logger,
  });
  const activated = takeActivatedSockets(process.env, process.pid);
  const listeners = await ApiListeners.open({
    ...options.api,
    activated,
    logger,
    accept: (socket) => server.accept(socket),
  });
  linkSockets({ rpc: options.socket, api: options.api.sockets[0] });
  const acceptAs: Backend["acceptAs"] = (socket, peer) => server.acceptAs(socket, peer);
  return {
    acceptAs,
    signIns: async (signal) => (await abortable(ready.promise, signal)).gate.signIns,
    async authenticate(caller, signal) {
      const { gate } = await abortable(ready.promise, signal);
      const context: CallContext = { caller, signal };
      try {
        const user = defined((await gate.authorize(context, "view")).user, "the authenticated user");
        // The dashboard's connections have no host. Its sign-ins are recorded when they start.
        const host = /^(.+):\d+$/.exec(caller.addr)?.[1];
        if (host !== undefined) void audit.connection({ ...caller, name: callerName(user) }, "context", host);
        return user;
      } catch (error) {
        await gate.auditFailure(context, "connect", error);
        throw error;
      }
    },
    async run(deps, signal) {
      const backend = { ...deps, acceptAs, options, clock, logger };
      ready.resolve(backend);
      await aborted(signal);
      listeners.close();
    },
  };
}
