// Serves the views of the node pages.

import { requireNode } from "./find.ts";
import { implementationName } from "../../../../proto/model/network/encryption.ts";
import type { NormalizedNode, NormalizedTask } from "../../../../proto/model/objects.ts";
import { printResource } from "../../../../proto/model/service/generic-resource.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { labelTexts } from "../../../client/describe/labels.ts";
import type { NodeDetails, NodeViews, Reservation } from "../../api/nodes.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import type { ViewHandlers } from "../handlers.ts";
import { nodeHealth } from "./nodes/health.ts";
import { nodeRow, nodeRows } from "./nodes/node-row.ts";
import { taskRow } from "./task-row.ts";
import { byText } from "../../api/order.ts";

const ROWS_MAX = 500;

export const NODE_VIEWS: ViewHandlers<NodeViews> = {
  nodes: { load: ({ snapshot }) => nodeRows(snapshot) },
  node: { load: ({ snapshot }, { id }) => nodeDetails(snapshot, requireNode(snapshot, id)) },
  nodeHealth: {
    throttleMs: 3_000,
    everyMs: 3_000,
    perNodeMs: 150,
    dependsOn: ({ nodes }) => [...nodes.values()],
    load: async ({ control, signal }) => nodeHealth(await collectPages(control.listNodes({ filters: [] }, { signal }))),
  },
  nodeVolumes: {
    throttleMs: 15_000,
    everyMs: 15_000,
    load: async ({ control, signal }, { id = "" }) => {
      const request = { filters: [{ key: "node", values: [id] }], sizes: false };
      const { volumes } = await collectPages(control.listClusterVolumes(request, { signal }));
      return {
        volumes: volumes.slice(0, ROWS_MAX).map(({ name, status, users }) => ({ name, status, users })),
        omitted: Math.max(0, volumes.length - ROWS_MAX),
      };
    },
  },
};

function nodeDetails(snapshot: Snapshot, node: NormalizedNode): NodeDetails {
  const { dataPath, diskNearlyFull, engineLabels, kernelVersion, platform, resources } = node.description;
  const { active = [], exited = [] } = Object.groupBy(snapshot.tasksOn(node.id), ({ status }) =>
    isTerminal(status.state) ? "exited" : "active",
  );
  const reservation = (field: "nanoCpus" | "memoryBytes"): Reservation => ({
    total: resources?.[field] ?? 0,
    reserved: active.reduce((sum, { spec }) => sum + spec.reservations[field], 0),
  });
  const tasks = [...active.sort(bySlot), ...exited.sort((a, b) => b.status.atMs - a.status.atMs || bySlot(a, b))];
  return {
    ...nodeRow(snapshot, node),
    isDiskNearlyFull: diskNearlyFull,
    downAtMs: node.status.downAtMs ?? 0,
    joinedAtMs: node.meta.createdAtMs,
    certExpiresAtMs: node.certExpiresAtMs,
    managerAddress: node.managerStatus?.addr ?? "",
    dataPathAddress: dataPath?.addr ?? "",
    platform: platform === undefined ? "" : `${platform.os}/${platform.architecture}`,
    kernel: kernelVersion,
    wireguard: node.description.tunnel === undefined ? "" : implementationName(node.description.tunnel),
    engineLabels: labelTexts(engineLabels).toSorted(),
    nanoCpus: reservation("nanoCpus"),
    memoryBytes: reservation("memoryBytes"),
    genericResources: (resources?.generic ?? []).map(printResource),
    tasks: tasks.slice(0, ROWS_MAX).map((task) => taskRow(snapshot, task)),
    omittedTasks: Math.max(0, tasks.length - ROWS_MAX),
  };
}

function bySlot(a: NormalizedTask, b: NormalizedTask): number {
  return byText(a.serviceName, b.serviceName) || a.slot - b.slot || b.generation - a.generation;
}
