// The routes for the nodes of the swarm.

import { wholeNode } from "../../../proto/model/objects.ts";
import { gather } from "../../../proto/rpc/pages.ts";
import { apiNodeJson } from "../../docker/swarm/api-json.ts";
import { readNodeSpec } from "../../docker/swarm/read-cluster.ts";
import { empty, json } from "../http/answer.ts";
import type { Routes } from "../route.ts";
import { changing, versionOf } from "./asked.ts";
import { tlsInfoJson } from "./cluster-json.ts";

export const NODE_ROUTES: Routes = {
  "GET /nodes": async (request, { control }) => {
    const tlsInfo = tlsInfoJson(await control.getCluster({}, request));
    const { nodes } = await gather(control.listNodes({ filters: request.query.filters() }, request));
    return json(nodes.map((node) => apiNodeJson(wholeNode(node), tlsInfo)));
  },
  "GET /nodes/{ref}": async (request, { control }) => {
    const node = wholeNode(await control.getNode({ ref: request.ref }, request));
    return json(apiNodeJson(node, tlsInfoJson(await control.getCluster({}, request))));
  },
  "POST /nodes/{ref}/update": changing(async (request, { control }) => {
    const body = await request.json();
    const { id, spec } = wholeNode(await control.getNode({ ref: request.ref }, request));
    await control.updateNode({ id, version: versionOf(request), spec: readNodeSpec(body, spec) }, request);
    return empty(200);
  }),
  "DELETE /nodes/{ref}": changing(async (request, { control }) => {
    await control.removeNode({ ref: request.ref, force: request.query.boolean("force") }, request);
    return empty(200);
  }),
};
