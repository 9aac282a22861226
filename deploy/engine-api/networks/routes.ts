// The routes for networks, of this machine and of the cluster.

import { readPlace } from "../../docker/container/read-network.ts";
import { empty } from "../http/answer.ts";
import type { Routes } from "../route.ts";
import { createNetwork, pruneNetworks, removeNetwork } from "./change.ts";
import { findNetwork } from "./known.ts";
import { inspectNetwork, listNetworks } from "./read.ts";

export const NETWORK_ROUTES: Routes = {
  "GET /networks": listNetworks,
  "GET /networks/": listNetworks,
  "GET /networks/{ref}": inspectNetwork,
  "POST /networks/create": createNetwork,
  "POST /networks/prune": pruneNetworks,
  "DELETE /networks/{ref}": removeNetwork,
  "POST /networks/{ref}/connect": async (request, { machine }) => {
    const body = await request.json();
    await machine.engine.find(body.string("Container")).connect(readPlace(request.ref, body.object("EndpointConfig")));
    return empty(200);
  },
  "POST /networks/{ref}/disconnect": async (request, backend) => {
    const container = backend.machine.engine.find((await request.json()).string("Container"));
    // One that it was on may be there no more.
    const known = container.view().networks.find(({ name, networkId }) => [name, networkId].includes(request.ref));
    await container.disconnect(known?.networkId ?? (await findNetwork(request, backend)).id);
    return empty(200);
  },
};
