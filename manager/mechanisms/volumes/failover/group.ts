// Finds the volumes that fail over together: the linked homes of one node that have automatic failover. Read-only.
// Invariant: the groups of a node do not overlap, even where a link is seen from only one side, because a volume has at
// most one lease.

import { cached } from "../../../../proto/base/cached.ts";
import { compareText } from "../../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { GROUP_VOLUMES_MAX } from "../../../../proto/model/volume/failover-group.ts";
import { dataTitle, isHostPath } from "../../../../proto/model/volume/host-path.ts";
import { FAILOVER_OPTION } from "../../../../proto/model/volume/sized.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyId, isHome } from "../copies.ts";
import { linkedHomes } from "../links/homes.ts";
import { desiredOptionsOf } from "../replicas/desired.ts";
import { isLease, leasedCopies, leasedNames } from "./leases.ts";

type Copies = readonly NormalizedVolumeCopy[];

export interface FailoverGroup {
  /** Sorted by name. The first owns the group's jobs. */
  readonly homes: readonly [NormalizedVolumeCopy, ...Copies];
  /** Why its links rule out a failover. */
  readonly problem?: string | undefined;
}

interface Members {
  readonly names: readonly string[];
  readonly problem?: string | undefined;
}

/** Returns undefined for a copy that does not use automatic failover. */
export type GroupFinder = (copy: NormalizedVolumeCopy) => FailoverGroup | undefined;

/** The finder remembers each node's groups, so use it for one run of a pass at most. */
export function groupFinder(tx: ReadTx): GroupFinder {
  const byNode = new Map<string, ReadonlyMap<string, Members>>();
  return (copy) => {
    const { name, nodeId, protection } = copy;
    if (!isHome(copy) || (protection === undefined && !wantsFailover(tx, copy))) return undefined;
    const { names = [], problem } = cached(byNode, nodeId, () => groupsOn(tx, nodeId)).get(name) ?? {};
    const [first, ...rest] = names.flatMap((each) => tx.volumes.get(copyId({ name: each, nodeId })) ?? []);
    return first && { homes: [first, ...rest], problem };
  };
}

function wantsFailover(tx: ReadTx, copy: NormalizedVolumeCopy): boolean {
  return isHome(copy) && desiredOptionsOf(tx, copy)?.maxLossMs !== undefined;
}

/** By volume name. */
function groupsOn(tx: ReadTx, nodeId: string): ReadonlyMap<string, Members> {
  const fixed = fixedGroupsOn(tx, nodeId);
  const free = tx.volumes
    .byNode(nodeId)
    .filter((copy) => wantsFailover(tx, copy) && !fixed.some(({ names }) => names.includes(copy.name)))
    .sort((a, b) => compareText(a.name, b.name));
  const freeNames = new Set(free.map(({ name }) => name));
  const groups = new Map<string, Members>();
  for (const home of free) {
    if (groups.has(home.name)) continue;
    const linked = linkedHomes(tx, home);
    const own = [home, ...linked].flatMap(({ name }) => (freeNames.has(name) ? name : []));
    const joined = own.flatMap((name) => groups.get(name) ?? []);
    const names = [...new Set([...own, ...joined.flatMap((each) => each.names)])].sort(compareText);
    const outsider = linked.find((each) => !freeNames.has(each.name) && !wantsFailover(tx, each));
    const problem = outsider === undefined ? joined.find((each) => each.problem)?.problem : mustStayWith(outsider);
    for (const name of names) groups.set(name, { names, problem });
  }
  for (const [name, { names }] of groups)
    if (names.length > GROUP_VOLUMES_MAX) groups.set(name, { names: [name], problem: tooMany(names.length) });
  for (const members of fixed) for (const name of members.names) groups.set(name, members);
  return groups;
}

/** A node that is not ready cannot arm a new lease, so each of its leases keeps its volumes, whatever their links. */
function fixedGroupsOn(tx: ReadTx, nodeId: string): readonly Members[] {
  const state = tx.nodes.get(nodeId)?.status.state;
  if (state === undefined || state === NodeStatus_State.READY) return [];
  return tx.volumeJobs
    .byPeer(nodeId)
    .filter(isLease)
    .flatMap((lease) => {
      const [names, copies] = [leasedNames(lease), leasedCopies(tx, lease)];
      const isIntact = copies.filter(isHome).length === names.length;
      return isIntact && copies.some((copy) => wantsFailover(tx, copy)) ? [{ names }] : [];
    });
}

function mustStayWith({ name }: NormalizedVolumeCopy): string {
  const fix = isHostPath(name) ? "keep that data in a volume with" : "give that volume";
  return `its services must stay with ${dataTitle(name)}, which does not fail over: ${fix} the options size, replicas and ${FAILOVER_OPTION}`;
}

function tooMany(count: number): string {
  return `${count} volumes are linked, and at most ${GROUP_VOLUMES_MAX} can fail over together: merge some with volume-subpath, or split the group`;
}
