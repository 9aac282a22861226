// The routes that carry another protocol over a connection to the Docker API, so that a remote CLI needs only one
// kind of connection.

import type { Routes } from "../route.ts";
import { dialNode } from "./dial.ts";
import { serveRpc } from "./rpc.ts";

export const TUNNEL_ROUTES: Routes = {
  "POST /tsswarm/rpc": serveRpc,
  "POST /tsswarm/nodes/{ref}/dial": dialNode,
};
