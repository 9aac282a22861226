// Decides which node backs up a volume, or why none can.

import { shortList } from "../../../../proto/base/text.ts";
import type { BackupState } from "../../../../proto/gen/backups.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { wantsToRun } from "../../../../proto/model/task/state.ts";
import { currentAmong } from "../../../../proto/model/volume/current.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hostOf } from "../copies.ts";
import { whyUnsupported } from "../jobs.ts";
import { explainBlocked, explainLost } from "../remedies/remedies.ts";
import { usesOf } from "../uses.ts";
import { liveTasksOn } from "./users.ts";
import { volumeBlocker } from "../operations/sources.ts";
import { describe } from "../../../operations/blockers.ts";

export type BackupSource =
  | { readonly kind: "ready"; readonly copy: NormalizedVolumeCopy }
  | { readonly kind: "waiting" | "impossible"; readonly reason: string };

const NODES_NAMED_MAX = 5;

/** The homes of a volume or, if it has none, the copies that could become one. */
export function currentCopies(tx: ReadTx, name: string): readonly NormalizedVolumeCopy[] {
  return currentAmong(tx.volumes.byName(name).toSorted((a, b) => (a.id < b.id ? -1 : 1)));
}

/** The current copies, narrowed to the homes of the services that have a schedule. */
export function ownCopies(
  tx: ReadTx,
  { services, volume }: Pick<BackupState, "services" | "volume">,
): readonly NormalizedVolumeCopy[] {
  const all = currentCopies(tx, volume);
  const own = all.filter(({ homeOf }) => homeOf.some((name) => services.includes(name)));
  return own.length > 0 ? own : all;
}

export function sourceOf(tx: ReadTx, state: Pick<BackupState, "manual" | "services" | "volume">): BackupSource {
  const { manual, volume } = state;
  const busy = volumeBlocker(tx, { kind: "backup", volume });
  if (busy !== undefined) return { kind: "waiting", reason: describe(busy) };
  const nodeId = manual?.nodeId ?? "";
  const found = nodeId === "" ? ownCopies(tx, state) : tx.volumes.byName(volume).filter((c) => c.nodeId === nodeId);
  const [copy, ...others] = nodeId === "" ? [...found, ...replicaCopies(tx, volume, found)] : found;
  const impossible = (reason: string): BackupSource => ({ kind: "impossible", reason });
  if (copy === undefined)
    return impossible(
      `${nodeId === "" ? "no node has" : "that node does not have"} volume ${volume}: "tsswarm volume ls --cluster" lists the volumes`,
    );
  if (others.length > 0) {
    const hosts = shortList([copy, ...others].map((each) => hostOf(tx, each)).sort(), NODES_NAMED_MAX);
    return impossible(
      `${hosts} each have their own volume ${volume}: give them different names, or back up one by hand with --node`,
    );
  }
  const trouble = troubleOf(tx, copy);
  if (trouble !== undefined) return impossible(trouble);
  return tx.nodes.get(copy.nodeId)?.status.state === NodeStatus_State.READY
    ? { kind: "ready", copy }
    : { kind: "waiting", reason: `node ${hostOf(tx, copy)} has not reported yet` };
}

/** Says why no backup of the volume will work, even once every node is up and its service has started. */
export function whyNeverBackedUp(tx: ReadTx, state: Pick<BackupState, "services" | "volume">): string | undefined {
  const source = sourceOf(tx, { ...state, manual: undefined });
  if (source.kind !== "impossible") return undefined;
  const found = ownCopies(tx, state);
  const [copy, ...others] = [...found, ...replicaCopies(tx, state.volume, found)];
  const isLasting =
    copy === undefined
      ? tx.services.byVolume(state.volume).length === 0 && tx.volumes.byName(state.volume).length === 0
      : others.length > 0 || copy.shared || isOnHost(copy);
  return isLasting ? source.reason : undefined;
}

/** A service keeps its home when it is scaled up, but its tasks on other nodes then write to their own copies. */
function replicaCopies(
  tx: ReadTx,
  name: string,
  homes: readonly NormalizedVolumeCopy[],
): readonly NormalizedVolumeCopy[] {
  const names = new Set(homes.flatMap(({ homeOf }) => homeOf));
  const isReplica = (task: NormalizedTask): boolean => {
    const service = names.has(task.serviceName) ? tx.services.get(task.serviceId) : undefined;
    if (service === undefined || !wantsToRun(task.desiredState)) return false;
    return !usesOf(service, task).some((use) => use.name === name);
  };
  return tx.volumes.byName(name).filter((copy) => !homes.includes(copy) && liveTasksOn(tx, copy).some(isReplica));
}

function troubleOf(tx: ReadTx, copy: NormalizedVolumeCopy): string | undefined {
  const node = tx.nodes.get(copy.nodeId);
  const host = hostOf(tx, copy);
  const lost = explainLost(tx, copy);
  if (node === undefined || lost !== undefined) return lost;
  if (copy.shared) return `volume ${copy.name} on ${host} is shared storage: back it up where it is stored`;
  if (isOnHost(copy)) return `volume ${copy.name} on ${host} has a device option: back it up where it is stored`;
  return explainBlocked(tx, copy) ?? whyUnsupported(node, "restic");
}
