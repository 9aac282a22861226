// The routes for the nodes of the swarm. Docker's responses have no field for warnings, so they are logged.

import { normalizeNode } from "../../../../proto/model/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { apiNodeJson } from "../../../docker/json/swarm/api-json.ts";
import { readNodeSpec } from "../../../docker/json/swarm/read-cluster.ts";
import { empty, json } from "../server/response.ts";
import type { Routes } from "../route.ts";
import { mutationRoute, versionOf } from "./request.ts";
import { nodeTlsInfo } from "./cluster-ca.ts";

export const NODE_ROUTES: Routes = {
  "GET /nodes": async (request, { control }) => {
    const tlsInfo = nodeTlsInfo(await control.getCluster({}, request));
    const { nodes } = await collectPages(control.listNodes({ filters: request.query.filters() }, request));
    return json(nodes.map((node) => apiNodeJson(normalizeNode(node), tlsInfo(node))));
  },
  "GET /nodes/{ref}": async (request, { control }) => {
    const node = normalizeNode(await control.getNode({ ref: request.ref }, request));
    return json(apiNodeJson(node, nodeTlsInfo(await control.getCluster({}, request))(node)));
  },
  "POST /nodes/{ref}/update": mutationRoute(async (request, { control, logger }) => {
    const body = await request.json();
    const { id, spec } = normalizeNode(await control.getNode({ ref: request.ref }, request));
    const update = { id, version: versionOf(request), spec: readNodeSpec(body, spec) };
    const { warnings } = await control.planNodeUpdate(update, request);
    await control.updateNode(update, request);
    for (const warning of warnings) logger.warn(warning);
    return empty(200);
  }),
  "DELETE /nodes/{ref}": mutationRoute(async (request, { control, logger }) => {
    const { warnings } = await control.removeNode({ ref: request.ref, force: request.query.boolean("force") }, request);
    for (const warning of warnings) logger.warn(warning);
    return empty(200);
  }),
};
