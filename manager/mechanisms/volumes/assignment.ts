// Computes what to record when a task with named volumes is assigned a node: a first home, the volumes that the node
// must verify, and a warning for the user.

import { type WarningText, asWarning, joinWarnings } from "../../../proto/base/warning.ts";
import { TaskVolumes } from "../../../proto/gen/objects.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";
import { dataTitle, isHostPath } from "../../../proto/model/volume/host-path.ts";
import { HostStorage } from "../../../proto/gen/volumes.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { expectedData } from "./absent-data.ts";
import { isAdmitted } from "./admission.ts";
import { copyOn, hostOf, isHome, withHome } from "./copies.ts";
import { conflictText } from "./epochs/conflicts.ts";
import { nodesOf, waitsForVolumes } from "./obstacle.ts";
import { unusedData } from "./per-node.ts";
import { ownHomeOf, requirementsOf, storedHomeOf } from "./requirements.ts";
import { type VolumeUse, usesOf } from "./uses.ts";

export interface VolumeAssignment {
  readonly volumes: TaskVolumes | undefined;
  /** Records to write with the task. */
  readonly copies: readonly NormalizedVolumeCopy[];
}

interface Placed {
  readonly service: NormalizedService;
  readonly task: NormalizedTask;
  readonly node: NormalizedNode;
}

export function assignVolumes(tx: WriteTx, task: NormalizedTask, node: NormalizedNode): VolumeAssignment {
  const service = tx.services.get(task.serviceId);
  if (service === undefined || isPlaceholder(task) || task.spec.container.mounts.length === 0)
    return { volumes: undefined, copies: [] };
  const uses = usesOf(service, task);
  const placed = { service, task, node };
  const here = (use: VolumeUse): NormalizedVolumeCopy => copyOn(tx, node, use.name);
  const owned = uses.filter((use) => use.isOwner && !here(use).shared);
  // An existing home moves only once the task has started, because the move can be cancelled until then.
  const moved = owned.filter(({ name }) => (ownHomeOf(tx, placed, name)?.nodeId ?? node.id) !== node.id);
  const first = owned.filter((use) => !moved.includes(use) && storedHomeOf(tx, service, use.name) === undefined);
  const required = waitsForVolumes(tx, service) ? uses.filter((use) => here(use).hasData || here(use).shared) : [];
  const warning =
    uses.length === 0
      ? replicaWarning(tx, placed)
      : joinWarnings(
          uses.flatMap((use) => warningOf(tx, placed, use) ?? []),
          "; ",
        );
  const expected = expectedData(tx, service, task);
  const homes = expected.map((name) => copyOn(tx, node, name)).filter((copy) => copy.hasData && isHome(copy));
  const names = [...new Set([...required, ...homes].map(({ name }) => name))];
  const paths = expected.filter(isHostPath);
  const volumes = {
    required: names.filter((name) => !isHostPath(name)),
    requiredPaths: paths.filter((path) => names.includes(path) && !copyOn(tx, node, path).shared),
    servedPaths: paths.filter((path) => copyOn(tx, node, path).hostStorage === HostStorage.FILE_SERVER),
    pathMounts: node.pathMounts.filter(({ path }) => paths.includes(path)),
    warning,
    movesHome: moved.length > 0,
  };
  const checks = [volumes.required, volumes.requiredPaths, volumes.servedPaths, volumes.pathMounts].flat().length;
  return {
    volumes: checks > 0 || warning !== "" || volumes.movesHome ? volumes : undefined,
    // A copy that the service is not admitted to yet (admission.ts) becomes its home only when the task has started.
    copies: first
      .map(here)
      .filter((copy) => isAdmitted(tx, service, copy))
      .flatMap((copy) => withHome(tx, copy, [service.spec.name])),
  };
}

/**
 * Returns the node's unstarted tasks that lack a mount point which the node has since reported for one of their host
 * paths, with that mount point added. The node may reboot before it creates the container, and must then be able to
 * tell that the disk is not mounted.
 */
export function tasksWithNewMounts(tx: ReadTx, node: NormalizedNode): readonly NormalizedTask[] {
  return tx.tasks.byNode(node.id).flatMap((task) => {
    const service = task.status.state < TaskState.STARTING ? tx.services.get(task.serviceId) : undefined;
    const volumes = task.volumes ?? TaskVolumes.create();
    const paths = service === undefined ? [] : expectedData(tx, service, task);
    const added = node.pathMounts.filter(
      ({ path }) => paths.includes(path) && !volumes.pathMounts.some((each) => each.path === path),
    );
    return added.length === 0
      ? []
      : { ...task, volumes: { ...volumes, pathMounts: [...volumes.pathMounts, ...added] } };
  });
}

function warningOf(tx: ReadTx, { service, task, node }: Placed, { name, isOwner }: VolumeUse): WarningText | undefined {
  const here = copyOn(tx, node, name);
  const host = nodeName(node);
  if (here.missing)
    return asWarning(
      "starts-without-data",
      `${dataTitle(name)} is missing on ${host}; the task uses a new, empty volume`,
    );
  const requirement = requirementsOf(tx, service, task).find((each) => each.name === name);
  const isRight = requirement?.copies.some(({ id }) => id === here.id) === true;
  if (isRight && !requirement.isAmbiguous) return conflictText(tx, here);
  const others =
    requirement?.copies ?? (isOwner && !isHostPath(name) ? tx.volumes.byName(name).filter(({ stale }) => !stale) : []);
  const left = others.filter(({ hasData, id, shared }) => id !== here.id && (hasData || shared));
  if (left.length === 0)
    return here.stale && here.hasData
      ? asWarning("starts-without-data", `the task uses a stale copy of ${dataTitle(name)} on ${host}`)
      : undefined;
  return asWarning("starts-without-data", leftBehind(tx, here, left));
}

function replicaWarning(tx: ReadTx, { service, task, node }: Placed): WarningText | "" {
  const left = unusedData(tx, service, task);
  if (left[0] === undefined || left.some(({ nodeId }) => nodeId === node.id)) return "";
  return asWarning("replicas-apart", leftBehind(tx, copyOn(tx, node, left[0].name), left));
}

function leftBehind(tx: ReadTx, here: NormalizedVolumeCopy, left: readonly NormalizedVolumeCopy[]): string {
  const uses = here.hasData ? "another copy" : "a new, empty volume";
  return `the data of ${dataTitle(here.name)} stayed on ${nodesOf(tx, left)}; the task uses ${uses} on ${hostOf(tx, here)}`;
}
