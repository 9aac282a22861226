// `volume forget`: discards a volume's home, so that its task starts on a new, empty volume. Only records change.

import { invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { ForgetVolumeRequest, VolumeHomeResponse } from "../../../proto/gen/volumes.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isTerminal } from "../../../proto/model/task/state.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { awaitsActivation } from "../../../proto/model/volume/epoch.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { matchRef } from "../../../proto/model/ref.ts";
import { checkedHostPath, dataTitle, isHostPath } from "../../../proto/model/volume/host-path.ts";
import { HOST_PATH_HOMES } from "../../../proto/model/features.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { copyOn, isHome, putCopies, withoutHome } from "../../mechanisms/volumes/copies.ts";
import { whyBlocked } from "../../mechanisms/volumes/epochs/blocked.ts";
import { removedExportsOf } from "../../mechanisms/volumes/host-paths/exports.ts";
import { forgetMount, servicesUsing, unmountedAt } from "../../mechanisms/volumes/host-paths/path-mounts.ts";
import { nodesOf } from "../../mechanisms/volumes/obstacle.ts";
import { restores } from "../../mechanisms/volumes/remedies/options.ts";
import { adviceText, remediesFor, whyLost } from "../../mechanisms/volumes/remedies/remedies.ts";
import { promotable } from "../../mechanisms/volumes/replicas/promotion.ts";
import { hasStarted, usesOf } from "../../mechanisms/volumes/uses.ts";
import { findNode, isNodeNamed } from "../nodes/nodes.ts";
import { resolve } from "../../mechanisms/calls/resolve.ts";
import { stopAdvice } from "./stop-advice.ts";
import { checkVolumeStart } from "../../mechanisms/volumes/operations/sources.ts";

export function forgetVolume(tx: WriteTx, request: ForgetVolumeRequest): VolumeHomeResponse {
  const { dryRun, nodeRef } = request;
  const isPath = isHostPath(request.name);
  const name = isPath ? checkedHostPath(request.name) : request.name;
  if (isPath) tx.require(HOST_PATH_HOMES);
  else checkVolumeName(name);
  const exports = nodeRef === "" && !tx.volumes.byName(name).some(isHome) ? removedExportsOf(tx, name) : [];
  if (exports[0] !== undefined) {
    if (!dryRun) for (const { id } of exports) tx.volumes.remove(id);
    return { nodeId: exports[0].nodeId, hostname: exports[0].hostname, services: [], warnings: [] };
  }
  const bare = nodeWithoutDisk(tx, name, nodeRef);
  if (bare !== undefined) {
    if (!dryRun) forgetMount(tx, { nodeId: bare.id, path: name });
    return { nodeId: bare.id, hostname: nodeName(bare), services: servicesUsing(tx, name), warnings: [] };
  }
  const found = findHome(tx, name, nodeRef);
  checkVolumeStart(tx, { kind: "activation", volume: name });
  const home = awaitsActivation(found) ? { ...found, activation: undefined } : found;
  const replicas = promotable(tx, found);
  const { homeOf: services, hostname, nodeId } = home;
  const node = tx.nodes.get(nodeId);
  const tasks = node === undefined ? [] : tasksOn(tx, home);
  if (!isDown(node)) checkUnused(tx, tasks, home);
  const isNeverReported = !isPath && node?.status.state === NodeStatus_State.READY && !home.reported;
  const isGone = node === undefined || home.missing || isNeverReported;
  const alternatives = alternativesOf(tx, found);
  if (!dryRun) {
    putCopies(tx, withoutHome(tx, home));
    forgetMount(tx, { nodeId, path: name });
    // Without a record, the home would be derived again from the tasks that ran on it. The node's next complete report
    // removes the placeholder.
    const placeholder = { ...home, homeOf: [], stale: true, hasData: false, missing: false, reported: false };
    if (isGone && tasks.length > 0) tx.volumes.update(placeholder);
    else if (isGone) tx.volumes.remove(home.id);
  }
  const kept = asWarning(
    "tasks-wait",
    `${dataTitle(name)} stays on node ${hostname} as a stale copy, and no task that needs it starts there until you ${isPath ? "delete it" : `run "tsswarm volume rm --local ${name}"`} on that node`,
  );
  const spare = asWarning(
    "tasks-wait",
    `volume ${name} has a replica on ${nodesOf(tx, replicas)}, and no task that needs the volume starts there until you promote or remove it`,
  );
  return {
    nodeId,
    hostname,
    services,
    alternatives,
    warnings: [...(isGone ? [] : [kept]), ...(replicas.length > 0 ? [spare] : [])],
  };
}

/** The node that no longer mounts the disk of a path, unless the path is a home or a writer's file server there. */
function nodeWithoutDisk(tx: ReadTx, path: string, nodeRef: string): NormalizedNode | undefined {
  const nodes = tx.nodes
    .all()
    .filter((node) => unmountedAt(node, path) !== undefined)
    .filter((node) => !isHome(copyOn(tx, node, path)) && !copyOn(tx, node, path).missing);
  if (nodeRef !== "") return nodes.find((node) => node.id === nodeRef || isNodeNamed(node, nodeRef));
  const homes = nodes.length === 0 ? [] : tx.volumes.byName(path).filter(isHome);
  const hostnames = [...nodes.map(nodeName), ...homes.map(({ hostname }) => hostname)].sort();
  if (hostnames.length > 1)
    throw invalid(`${dataTitle(path)} has had files on ${hostnames.join(", ")}: choose one with --node`);
  return nodes[0];
}

/** What would keep the data, or some of it. */
function alternativesOf(tx: WriteTx, home: NormalizedVolumeCopy): string | undefined {
  const isIntact = (whyLost(tx, home) ?? whyBlocked(tx, home)) === undefined;
  const remedies = isIntact ? restores(tx, home) : remediesFor(tx, home).filter(({ kind }) => kind !== "forget");
  return remedies.length === 0 ? undefined : withBackupAges(adviceText(remedies), tx.atMs);
}

/** A removed node is matched by the ID and hostname in the record. */
function findHome(tx: ReadTx, name: string, nodeRef: string): NormalizedVolumeCopy {
  const homes = tx.volumes.byName(name).filter(isHome);
  const nodeId = nodeRef === "" ? undefined : nodeIdOf(tx, homes, nodeRef);
  const [home, ...others] = homes.filter((each) => nodeId === undefined || each.nodeId === nodeId);
  if (home === undefined) {
    const where = nodeRef === "" ? "" : ` on node ${nodeRef}`;
    throw notFound(`${dataTitle(name)} has no home${where}: "tsswarm volume ls --cluster" lists the homes`);
  }
  if (others.length === 0) return home;
  const hostnames = homes.map(({ hostname }) => hostname).sort();
  throw invalid(`${dataTitle(name)} has homes on ${hostnames.join(", ")}: choose one with --node`);
}

function nodeIdOf(tx: ReadTx, homes: readonly NormalizedVolumeCopy[], ref: string): string {
  const nodes = homes.map(({ hostname, nodeId }) => ({ id: nodeId, hostname }));
  const nameIs = ({ hostname }: { readonly hostname: string }): boolean => hostname === ref;
  const isExact = nodes.some((node) => node.id === ref || nameIs(node));
  // The name of a node without a home still beats the ID prefix of a node with one.
  const isOtherNode = !isExact && tx.nodes.all().some((node) => isNodeNamed(node, ref));
  if (isOtherNode || matchRef(ref, nodes, { nameIs }).length === 0) return findNode(tx, ref).id;
  return resolve(ref, {
    noun: "node",
    byId: (id) => nodes.find((node) => node.id === id),
    byName: () => nodes.filter(nameIs),
    all: () => nodes,
  }).id;
}

/** The tasks that have started on the copy, whether or not they still run. */
function tasksOn(tx: ReadTx, { homeOf, name, nodeId }: NormalizedVolumeCopy): readonly NormalizedTask[] {
  return tx.tasks.byNode(nodeId).filter((task) => {
    const service = homeOf.includes(task.serviceName) ? tx.services.get(task.serviceId) : undefined;
    return service !== undefined && hasStarted(task) && usesOf(service, task).some((use) => use.name === name);
  });
}

function checkUnused(tx: ReadTx, tasks: readonly NormalizedTask[], { hostname, name }: NormalizedVolumeCopy): void {
  const running = tasks.find(({ status }) => !isTerminal(status.state));
  if (running === undefined) return;
  throw preconditionError(
    `task ${taskName(running)} is running on ${dataTitle(name)} on node ${hostname}: ${stopAdvice(tx, running)}`,
  );
}
