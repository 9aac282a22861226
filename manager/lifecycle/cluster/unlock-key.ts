// The cluster's unlock key in the store: its changes, and which managers have applied the last one.

import { SwarmError, invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Autolock, GetUnlockKeyResponse } from "../../../proto/gen/autolock.ts";
import type { Cluster } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { newUnlockKey } from "../../../proto/model/autolock/unlock-key.ts";
import { isMaintenanceActive } from "../../../proto/model/maintenance/state.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { MemberInfo } from "../nodes/members.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";

/** A cluster that never used autolock has no key and generation 0. */
export function autolockOf(view: ReadTx): Autolock {
  return view.clusters.all()[0]?.autolock ?? { key: "", generation: 0 };
}

/** Returns what to store for the requested setting. Throws FailedPrecondition. */
export function nextAutolock(
  { autolock: before, maintenance }: Pick<Cluster, "autolock" | "maintenance">,
  requested: { readonly isOn: boolean; readonly rotate: boolean },
  random: Random,
): Autolock | undefined {
  const { isOn, rotate } = requested;
  if (rotate && !isOn) throw preconditionError("cannot rotate because autolock is not turned on");
  if (!rotate && isOn === ((before?.key ?? "") !== "")) return before;
  if (isOn && isMaintenanceActive(maintenance))
    throw preconditionError(
      "a new unlock key would leave restarting managers locked: wait until the upgrade or reboot ends",
    );
  return { key: isOn ? newUnlockKey(random) : "", generation: (before?.generation ?? 0) + 1 };
}

export function unlockKeyStatus(view: ReadTx, members: readonly MemberInfo[]): GetUnlockKeyResponse {
  const { generation, key } = autolockOf(view);
  const pending = view.nodes
    .all()
    .filter((node) => node.role === NodeRole.MANAGER && (node.unlockKeyGeneration ?? 0) !== generation)
    .map((node) => ({
      name: nodeName(node),
      reachable: members.some(({ isReachable, nodeId }) => nodeId === node.id && isReachable),
    }));
  return { key, pending: pending.sort((a, b) => a.name.localeCompare(b.name)) };
}

/** Records that a manager's disk opens with the key of this generation. */
export function confirmUnlockKey(tx: WriteTx, nodeId: string, generation: number): void {
  const node = tx.nodes.get(nodeId);
  if (node === undefined) throw new SwarmError("PermissionDenied", `node ${nodeId} is not a member of this cluster`);
  if (generation > autolockOf(tx).generation) throw invalid(`there is no unlock key of generation ${generation}`);
  if (generation > (node.unlockKeyGeneration ?? 0)) tx.nodes.update({ ...node, unlockKeyGeneration: generation });
}
