// The texts about a volume's automatic failover. They do not depend on the current time, because alerts store them.
// Invariant: no ": " precedes a problem, so `withoutCause` hides the same part of a text as of the problem itself.

import { shortList } from "../../base/text.ts";
import { printUtc } from "../../base/timestamp.ts";
import { printDuration } from "../../base/units.ts";
import { type WarningText, asWarning, reworded } from "../../base/warning.ts";
import type { VolumeCopy, VolumeProtection } from "../../gen/volumes.ts";

const NAMED_MAX = 5;

export type ProtectionState = "protected" | "unprotected" | "failing over";

export function protectionState({ failoverAtMs, problem }: VolumeProtection): ProtectionState {
  if (problem !== "") return "unprotected";
  return failoverAtMs === undefined ? "protected" : "failing over";
}

/** False for a copy that does not use automatic failover. */
export function isUnprotected({ protection }: VolumeCopy): boolean {
  return protection !== undefined && protection.problem !== "";
}

/** Follows "it" or "volume data". */
export function failoverText({ failoverAtMs, group, maxLossMs, problem, standbyHostname }: VolumeProtection): string {
  if (problem !== "") return `cannot fail over by itself, because ${problem}`;
  const when = failoverAtMs === undefined ? "" : ` at ${printUtc(failoverAtMs)}`;
  const together = group.length > 0 ? `, as one of the group ${shortList(group, NAMED_MAX)}` : "";
  return `fails over to ${standbyHostname} by itself${when}, losing at most ${printDuration(maxLossMs)} of writes${together}`;
}

export function protectionNote({ name, protection }: VolumeCopy): WarningText | undefined {
  if (protection === undefined) return undefined;
  const condition = protectionState(protection) === "protected" ? "is protected. If its node is lost, it " : "";
  const others = protection.problem === "" ? "" : othersText(name, protection.group);
  const subject = others === "" ? name : `${name} (with ${others})`;
  return asWarning("failover-state", `volume ${subject} ${condition}${failoverText(protection)}`);
}

/** The volumes of a group have the same protection, so a list of notes needs only one of them. */
export function onePerGroup<Copy extends VolumeCopy>(copies: readonly Copy[]): readonly Copy[] {
  const groups = Map.groupBy(copies, ({ name, nodeId, protection }) => `${nodeId}.${protection?.group[0] ?? name}`);
  return [...groups.values()].flatMap((group) => group.slice(0, 1));
}

/** The other volumes of a group. Empty if there are none. */
export function othersText(name: string, group: readonly string[]): string {
  return shortList(
    group.filter((each) => each !== name),
    NAMED_MAX,
  );
}

/** For the home that a failover replaced. */
export function lostWritesNote({ hostname, lostWrites, name }: VolumeCopy): WarningText | undefined {
  if (lostWrites === undefined) return undefined;
  const { fromMs, snapshotId, standbyHostname, toMs } = lostWrites;
  const period = `between ${printUtc(fromMs)} and ${printUtc(Math.ceil(toMs / 1_000) * 1_000)}`;
  const loss = asWarning(
    "failover-lost-writes",
    `volume ${name} lost any writes on ${hostname} ${period} in its failover to ${standbyHostname}`,
  );
  if (snapshotId === "")
    return reworded(loss, (text) => `${text}. When ${hostname} returns, it keeps them in a snapshot`);
  const command = `tsswarm volume snapshots ${name}`;
  return reworded(
    loss,
    (text) =>
      `${text}. Snapshot ${snapshotId} on ${hostname} holds them. On that node, read it at the path that "${command}" shows, or delete it with "${command} --rm ${snapshotId}"`,
  );
}
