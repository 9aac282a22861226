// `volume use` for a host path: records that the user has copied its data to another node.

import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { UseVolumeRequest, VolumeHomeResponse } from "../../../proto/gen/volumes.ts";
import { HOST_PATH_HOMES } from "../../../proto/model/features.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { checkedHostPath } from "../../../proto/model/volume/host-path.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { copyOn, isHome, putCopies, withHome } from "../../mechanisms/volumes/copies.ts";
import { forgetMount } from "../../mechanisms/volumes/host-paths/path-mounts.ts";
import { nodesOf } from "../../mechanisms/volumes/obstacle.ts";
import { writablePathsOf } from "../../mechanisms/volumes/uses.ts";
import { mayRun } from "../../mechanisms/volumes/writers.ts";
import { findNode } from "../nodes/nodes.ts";
import { type NodeQueryDeps, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { stopAdvice } from "./stop-advice.ts";
import { chosenServices } from "./use.ts";

const RESPONSE_TIMEOUT_MS = 10_000;

export async function usePath(
  deps: NodeQueryDeps & { readonly store: Pick<Store, "update" | "view"> },
  request: UseVolumeRequest,
  signal: AbortSignal,
): Promise<VolumeHomeResponse> {
  const name = checkedHostPath(request.name);
  const node = findNode(deps.store.view(), request.nodeRef);
  if (!request.force && !(await hasPath(deps, { node, path: name }, signal)))
    throw preconditionError(
      `node ${nodeName(node)} does not report host path ${name}: copy the data there first, or add --force if the node has it, but is down or runs 0.4.0`,
    );
  return deps.store.update((tx) => recordPath(tx, { ...request, name, nodeRef: node.id }));
}

/**
 * Asks the node instead of reading its last report, because a script may run this command right after copying the data.
 */
async function hasPath(
  deps: NodeQueryDeps,
  { node, path }: { readonly node: NormalizedNode; readonly path: string },
  signal: AbortSignal,
): Promise<boolean> {
  if (isDown(node)) return false;
  let isFound = false;
  await queryNode(
    deps,
    {
      node,
      kind: { $case: "volumes", value: { sizes: false, labels: [], path } },
      ms: RESPONSE_TIMEOUT_MS,
      take: (frame) => {
        isFound ||= frame?.$case === "volumes" && frame.value.volumes.some(({ name }) => name === path);
        return !isFound;
      },
    },
    signal,
  );
  return isFound;
}

/** `name` is a clean path. */
export function recordPath(tx: WriteTx, { name, nodeRef, serviceRef }: UseVolumeRequest): VolumeHomeResponse {
  tx.require(HOST_PATH_HOMES);
  const node = findNode(tx, nodeRef);
  const homes = tx.volumes.byName(name).filter(isHome);
  if (serviceRef === "" && homes.length > 1)
    throw invalid(`services have their own host path ${name} on ${nodesOf(tx, homes)}: choose one with --service`);
  const services = chosenServices(tx, node, { name, serviceRef });
  for (const home of homes.filter(({ nodeId }) => nodeId !== node.id)) checkStopped(tx, home, services);
  const copy = { ...copyOn(tx, node, name), hasData: true, missing: false, reported: true };
  const records = withHome(tx, copy, services);
  // A file server is no home: its tasks can use every node that mounts it.
  putCopies(
    tx,
    records.map((each) => (each.shared ? { ...each, homeOf: [] } : each)),
  );
  forgetMount(tx, { nodeId: node.id, path: name });
  return { nodeId: node.id, hostname: nodeName(node), services, warnings: [] };
}

/** Throws if a task still writes to the old home, because the user's copy would lack its latest changes. */
function checkStopped(tx: ReadTx, home: NormalizedVolumeCopy, services: readonly string[]): void {
  const running = tx.tasks
    .byNode(home.nodeId)
    .filter((task) => services.includes(task.serviceName) && mayRun(task) && !isOnDownNode(tx, task))
    .find((task) => writablePathsOf(task).includes(home.name));
  if (running !== undefined)
    throw preconditionError(
      `task ${taskName(running)} still writes to host path ${home.name} on node ${home.hostname}, so a copy lacks its latest changes: ${stopAdvice(tx, running)}, and copy the data again`,
    );
}
