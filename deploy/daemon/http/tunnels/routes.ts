// The routes that carry another protocol over a connection to the Docker API, so that a remote CLI needs only one
// kind of connection.

import { attributeEventsTo } from "../../../../agent/index.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import { LocalService } from "../../../../proto/gen/local.ts";
import { RpcServer, sameAccess } from "../../../../proto/rpc/server.ts";
import { withNetworkService } from "../../services/networks.ts";
import type { Route, Routes } from "../route.ts";
import { REQUESTS_PER_USER_MAX, eventAuthor } from "../server/peer.ts";
import { http2 } from "../server/response.ts";
import { dialNode } from "./dial.ts";

/** The handlers authorize each call. */
const CALLERS = ["local", "user"] as const;

/** Serves the Control and Local services on an upgraded connection, as the caller of the HTTP request. */
const serveRpc: Route = (request, backend) => {
  const { admit, caller, isOnUnixSocket } = request.peer;
  const response = http2(request, (socket) => {
    // A server of its own binds every call on the connection to this caller.
    const server = new RpcServer({
      logger: backend.logger,
      callerOf: () => caller,
      ignoresUserHeader: !isOnUnixSocket,
      // A CLI with a blocked terminal cannot answer pings. Its kernel still answers TCP keepalive probes.
      sendsPings: false,
      admit,
      streamsMax: caller.kind === "user" ? REQUESTS_PER_USER_MAX : undefined,
      around: (context, handle) =>
        attributeEventsTo(eventAuthor(context.caller.kind === "local" ? context.caller : caller), handle),
    });
    server.add(LocalService, backend.local, sameAccess(LocalService, CALLERS));
    server.add(ControlService, withNetworkService(backend), sameAccess(ControlService, CALLERS));
    return server.serveConnection(socket);
  });
  return { ...response, hasSmallWindow: true };
};

export const TUNNEL_ROUTES: Routes = {
  "POST /tsswarm/rpc": serveRpc,
  "POST /tsswarm/nodes/{ref}/dial": dialNode,
};
