// The ways to get a task back to its data. Each function returns only commands that the cluster would accept now.

import { shellWord } from "../../../../proto/base/shell.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { backupTimeText } from "../../../../proto/model/volume/backup-age.ts";
import { awaitsActivation, epochOf } from "../../../../proto/model/volume/epoch.ts";
import { isVolumeReplica } from "../../../../proto/model/volume/replica-health.ts";
import { isHostPath, isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { isAvailable } from "../../placement/filters.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { lastBackupOf } from "../backups/last-backup.ts";
import { liveTasksOn } from "../backups/users.ts";
import { copyOn, hostOf, isHome, mayHaveData } from "../copies.ts";
import { relativesOf, isOutdated } from "../epochs/blocked.ts";
import { whyUnsupported } from "../jobs.ts";
import { ruleOf, whyExcluded } from "../placement/rule.ts";
import { withCompanions } from "../replicas/companions.ts";
import { promotable, promotionsOn } from "../replicas/promotion.ts";

const CHOICES_MAX = 3;

export interface Remedy {
  readonly kind: "wait" | "move" | "failover" | "restore" | "choose" | "forget";
  /** An imperative: "start on an empty volume". */
  readonly action: string;
  /** Runs as it is. Absent if the remedy is outside the cluster. */
  readonly command?: string;
  /** Deployers may run the command too. */
  readonly isForDeployers?: boolean;
}

/** The node's name, or its ID if the name is ambiguous or would need quoting. */
export function nodeArgument(tx: ReadTx, copy: Pick<NormalizedVolumeCopy, "hostname" | "nodeId">): string {
  const name = hostOf(tx, copy);
  const isTaken = tx.nodes
    .all()
    .some((node) => node.id !== copy.nodeId && [nodeName(node), node.spec.name].includes(name));
  return isTaken || !/^\w[\w.-]*$/.test(name) ? copy.nodeId : name;
}

export function hasSeveralHomes(tx: ReadTx, { name }: NormalizedVolumeCopy): boolean {
  return tx.volumes.byName(name).filter(isHome).length > 1;
}

/** Suggests the first of the nodes that can take the volume. */
export function moves(
  tx: ReadTx,
  home: NormalizedVolumeCopy,
  nodes: readonly NormalizedNode[] = nodesFor(tx, home),
): readonly Remedy[] {
  if (isOnHost(home)) return manualCopies(tx, home, nodes);
  const engine = (home.disk?.capacityBytes ?? 0) > 0 ? "btrfs" : "rsync";
  const isFree = (copy: NormalizedVolumeCopy): boolean =>
    !copy.hasData || (copy.disk?.diverged === false && relativesOf(tx, home).includes(copy));
  const target = nodes
    .filter((node) => node.id !== home.nodeId && whyUnsupported(node, engine) === undefined)
    .map((node) => copyOn(tx, node, home.name))
    .find(isFree);
  if (target === undefined) return [];
  const from = hasSeveralHomes(tx, home) ? ` --from ${nodeArgument(tx, home)}` : "";
  const command = `tsswarm volume move ${home.name} ${nodeArgument(tx, target)}${from}`;
  return [{ kind: "move", action: `move ${home.name}`, command }];
}

/** Prefers the node of a host that has joined again, which needs no copy. */
function manualCopies(tx: ReadTx, home: NormalizedVolumeCopy, nodes: readonly NormalizedNode[]): readonly Remedy[] {
  const others = nodes.filter(({ id }) => id !== home.nodeId);
  const same = others.find((node) => nodeName(node) === hostOf(tx, home));
  const target = same ?? others[0];
  if (target === undefined) return [];
  const copying = `${isUp(tx, home) ? "stop its tasks, " : ""}copy the data to ${nodeName(target)} yourself`;
  const action = same === undefined ? `${copying} and record that` : `record that ${nodeName(same)} still has it`;
  return [{ kind: "choose", action, command: useCommand(tx, copyOn(tx, target, home.name), home) }];
}

/** Unrelated services may have their homes at the same host path, so the command then names the service. */
function useCommand(tx: ReadTx, copy: NormalizedVolumeCopy, home: NormalizedVolumeCopy = copy): string {
  const isAmbiguous = isHostPath(copy.name) && hasSeveralHomes(tx, copy);
  const service = isAmbiguous ? ` --service ${home.homeOf[0] ?? "SERVICE"}` : "";
  return `tsswarm volume use ${shellWord(copy.name)} ${nodeArgument(tx, copy)}${service}`;
}

export function failovers(tx: ReadTx, lost: NormalizedVolumeCopy): readonly Remedy[] {
  // Sorted by ID, because the freshest replica changes with every transfer, and stored advice must not.
  const replica = promotable(tx, lost)
    .toSorted((a, b) => (a.id < b.id ? -1 : 1))
    .find(({ nodeId }) => {
      const node = tx.nodes.get(nodeId);
      return node !== undefined && typeof promotionsOn(tx, withCompanions(tx, lost), node) !== "string";
    });
  if (replica === undefined) return [];
  const command = `tsswarm volume failover ${lost.name}${hasSeveralHomes(tx, lost) ? ` --node ${nodeArgument(tx, replica)}` : ""}`;
  if (lost.missing && isUp(tx, lost)) return [{ kind: "failover", action: "promote a replica", command }];
  const writer = isUp(tx, lost) ? "the node that last wrote to it" : hostOf(tx, lost);
  return [
    {
      kind: "failover",
      action: `make sure that ${writer} is off and promote a replica`,
      command: `${command} --force`,
    },
  ];
}

/** With `startsEmpty`, a task will be running on a new volume by the time the command is run. */
export function restores(tx: ReadTx, lost: NormalizedVolumeCopy, startsEmpty = false): readonly Remedy[] {
  if (isOnHost(lost)) return [];
  const { name } = lost;
  const backup = lastBackupOf(tx, name);
  if (backup === undefined) {
    // A repository can have backups that the cluster's state does not know.
    const search = { action: "look for a backup to restore", command: `tsswarm volume backups ${name}` };
    return tx.backupDestinations.count() === 0 ? [] : [{ kind: "restore", ...search, isForDeployers: true }];
  }
  const hasData = (copy: NormalizedVolumeCopy): boolean => mayHaveData(tx, copy);
  const targets = nodesFor(tx, lost).map((node) => copyOn(tx, node, name));
  const stops = startsEmpty || (isUp(tx, lost) && liveTasksOn(tx, lost).length > 0);
  const overwrites = stops || hasData(lost) || (targets.length > 0 && targets.every(hasData));
  const node = hasSeveralHomes(tx, lost) && isUp(tx, lost) ? ` --node ${nodeArgument(tx, lost)}` : "";
  return [
    {
      kind: "restore",
      action: `restore it ${backupTimeText(backup.succeededAtMs)}`,
      command: `tsswarm volume restore ${name}${node}${overwrites ? " --overwrite" : ""}${stops ? " --stop" : ""}`,
      isForDeployers: isUp(tx, lost) || !hasData(lost),
    },
  ];
}

/** One remedy for each of the copies that can become a home, the newest first. */
export function choices(tx: ReadTx, copies: readonly NormalizedVolumeCopy[]): readonly Remedy[] {
  return copies
    .filter((copy) => mayHaveData(tx, copy) && !copy.shared)
    .filter((copy) => !isVolumeReplica(copy) && !awaitsActivation(copy))
    .sort((a, b) => epochOf(b) - epochOf(a) || (a.id < b.id ? -1 : 1))
    .slice(0, CHOICES_MAX)
    .map((copy) => ({
      kind: "choose",
      action: `use the ${copy.stale || isOutdated(tx, copy) ? "older " : ""}copy on ${hostOf(tx, copy)}`,
      command: useCommand(tx, copy),
    }));
}

/** The nodes that may get the data, by ID. `service` takes the place of its stored version. */
export function nodesFor(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  service?: NormalizedService,
): readonly NormalizedNode[] {
  const stored = ruleOf(tx, copy);
  const others = stored.users.filter((user) => user.service.id !== service?.id);
  const rule = service === undefined ? stored : { ...stored, users: [...others, { service, slot: 1 }], inherited: [] };
  return tx.nodes
    .all()
    .filter((node) => isAvailable(node) && whyExcluded(tx, rule, node) === undefined)
    .sort((a, b) => (a.id < b.id ? -1 : 1));
}

function isUp(tx: ReadTx, { nodeId }: NormalizedVolumeCopy): boolean {
  return tx.nodes.get(nodeId)?.status.state === NodeStatus_State.READY;
}
