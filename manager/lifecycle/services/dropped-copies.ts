// Rejects a change that would drop a copy of data that nobody chose to give up, such as one from a copy on each node to
// a single copy.

import { preconditionError } from "../../../proto/base/errors.ts";
import { shellWord } from "../../../proto/base/shell.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { isSingleCopy, isSingleReplica } from "../../../proto/model/volume/storage.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isAdmitted } from "../../mechanisms/volumes/admission.ts";
import { hostOf, isHome, isHomeInUse } from "../../mechanisms/volumes/copies.ts";
import { whyBlocked } from "../../mechanisms/volumes/epochs/blocked.ts";
import { nodesOf, obstacleOf } from "../../mechanisms/volumes/obstacle.ts";
import { copiesWithData } from "../../mechanisms/volumes/per-node.ts";
import { prefersWaiting, storedHomeOf } from "../../mechanisms/volumes/requirements.ts";
import { spreadsOf } from "../../mechanisms/volumes/spread.ts";
import { hasStarted, homedMounts, nextTaskOf } from "../../mechanisms/volumes/uses.ts";
import { checkUpdateKeepsCopies } from "../nodes/private-copies.ts";

/** Throws FailedPrecondition. */
export function checkNoCopyDropped(view: ReadTx, before: NormalizedService, spec: NormalizedServiceSpec): void {
  checkUpdateKeepsCopies(view, before, spec);
  const { mounts } = spec.task.container;
  for (const earlier of before.spec.task.container.mounts) {
    const mount = mounts.find(({ source }) => source === earlier.source);
    if (mount === undefined || earlier.readOnly || isSingleCopy(before.spec, earlier)) continue;
    if (isSingleCopy(spec, mount)) checkOneCopy(view, before, earlier);
  }
  if (replicasOf(spec) === 0) return;
  for (const { mount: earlier, name } of spreadsOf(before)) {
    const mount = mounts.find(({ source }) => source === earlier.source);
    if (mount === undefined || earlier.readOnly) continue;
    if (isSingleReplica(spec)) checkReplicaAtData(view, before, name);
    if (isSingleReplica(spec) || isSingleCopy(spec, mount)) checkHomeReachable(view, { ...before, spec }, name);
  }
}

function checkOneCopy(view: ReadTx, before: NormalizedService, mount: Mount): void {
  const name = spreadsOf(before).find((each) => each.mount === mount)?.name ?? mount.source;
  const hadHome = homedMounts(before).includes(mount);
  const copies = view.volumes
    .byName(name)
    .filter((copy) => copy.hasData && !copy.stale && !copy.shared && whyBlocked(view, copy) === undefined)
    .filter((copy) => isAdmitted(view, before, copy) && (!hadHome || isHomeInUse(view, copy)));
  if (copies.length > 1)
    throw preconditionError(
      `volume ${name} has separate copies on ${nodesOf(view, copies)}, and service ${before.spec.name} would use only one: choose it first with "tsswarm service scale ${before.spec.name}=1" and "tsswarm volume use ${name} NODE", or keep them with the mount option per-node (in a stack file, x-tsswarm.per_node_volumes)`,
    );
}

/**
 * When a service shrinks to one replica and its volume has no home, that replica's copy becomes the home. Throws if no
 * replica runs on a copy with data. An existing home needs no check, because the replica moves there.
 */
function checkReplicaAtData(view: ReadTx, before: NormalizedService, name: string): void {
  const copies = copiesWithData(view, before, nextTaskOf(before, 1)).filter((copy) => copy.name === name);
  const tasks = view.tasks.byService(before.id);
  if (copies.length === 0 || copies.some(isHome) || !tasks.some(hasStarted)) return;
  const isUsed = tasks.some(
    (task) =>
      wantsToRun(task.desiredState) && !isOnDownNode(view, task) && copies.some(({ nodeId }) => nodeId === task.nodeId),
  );
  const service = before.spec.name;
  if (!isUsed)
    throw preconditionError(
      `volume ${name} has its data on ${nodesOf(view, copies)}, where no replica of service ${service} runs, so the last one would continue without it: run "tsswarm service scale ${service}=0" first, and the next replica starts on the data`,
    );
}

/**
 * A replica keeps running on its own copy until the home's node can take it, and what it writes meanwhile is left
 * behind. Throws if the home's node cannot take a task now.
 */
function checkHomeReachable(view: ReadTx, after: NormalizedService, name: string): void {
  const home = storedHomeOf(view, after, name);
  if (home === undefined || !prefersWaiting(view, after)) return;
  const placed = view.tasks.byService(after.id).filter((task) => wantsToRun(task.desiredState) && task.nodeId !== "");
  const staying = placed.filter(({ id }) => !placed.some(({ replaces }) => replaces === id));
  const away = staying.filter(({ nodeId }) => nodeId !== home.nodeId);
  const isLastAtHome = isSingleReplica(after.spec) && away.length < staying.length;
  if (away.length === 0 || isLastAtHome) return;
  if (obstacleOf(view, after, [{ name, copies: [home], isAmbiguous: false }]) === undefined) return;
  const [service, host] = [after.spec.name, hostOf(view, home)];
  throw preconditionError(
    `${dataTitle(name)} has its home on ${host}, which cannot take a task now, so service ${service} would write to another copy and later leave that behind: make ${host} available, or run "tsswarm service scale ${service}=0" first to wait for it, or choose another copy with "tsswarm volume use ${shellWord(name)} NODE"`,
  );
}
