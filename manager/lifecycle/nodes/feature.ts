// Registers the calls and alerts of nodes and join tokens.

import { type NodeDeps, listNodes, getNode, findNode, updateNode, planNodeUpdate, removeNode } from "./nodes.ts";
import { type JoinTokenDeps, createJoinToken, listJoinTokens, revokeJoinToken } from "./join-tokens.ts";
import type { TermBasics, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import type { BeforeDemotion } from "./members.ts";
import { paged, asHandler } from "../../mechanisms/calls/handlers.ts";
import { LatestDiagnosis } from "./latest-diagnosis.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import { nodeDownWithHomes, notConnectedYet, diskFullWithVolumes } from "./alerts.ts";
import { memoryFull } from "../../../proto/model/monitoring/conditions.ts";

interface Deps extends NodeDeps, JoinTokenDeps, TermBasics {
  readonly beforeDemotion: BeforeDemotion;
}

export function handlers(deps: Deps): FeatureHandlers {
  const { clock, store, termState } = deps;
  return {
    listNodes: paged(clock, (request) => listNodes(deps, request, termState.of(LatestDiagnosis).warnings(clock.now()))),
    getNode: asHandler(({ ref }) => getNode(deps, ref)),
    updateNode: async (request, { signal }) => {
      if (request.spec?.role === NodeRole.WORKER)
        await deps.beforeDemotion(findNode(store.view(), request.id).id, signal);
      return updateNode(deps, request);
    },
    planNodeUpdate: asHandler((request) => planNodeUpdate(deps, request)),
    removeNode: (request) => removeNode(deps, request),
    createJoinToken: (request, context) => createJoinToken(deps, request, context),
    listJoinTokens: asHandler((_request, context) => listJoinTokens(deps, context)),
    revokeJoinToken: ({ ref }) => revokeJoinToken(deps, ref),
  };
}

export const alerts: readonly AlertCheck[] = [
  { event: "node-down", objectType: "node", find: nodeDownWithHomes, unknown: notConnectedYet },
  { event: "disk", objectType: "node", find: diskFullWithVolumes },
  { event: "memory", objectType: "node", find: (view, id) => memoryFull(view.nodes.get(id)) },
];
