// Records how the deploys of a stack's stored files ended, and deletes the versions that are not retained.

import { type NormalizedStackVersion, Outcome, VERSIONS_MAX } from "../../../proto/model/service/stack-versions.ts";
import { DeploymentState, hasEnded } from "../../../proto/model/service/stack.ts";
import { deploymentOf, newestDeployment } from "./deployments.ts";
import { membersOf } from "../services/ownership/stack-members.ts";
import { bytesOf, roomFor, versionsOf } from "./stored-files.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type Turn, write } from "./rollout/turn.ts";

export function settleVersions(run: Pick<Turn, "limit" | "tx">, stack: string): void {
  const { tx } = run;
  const stored = tx.stackVersions.byStack(stack);
  if (stored.length === 0) return;
  const newest = newestDeployment(tx, stack);
  const storingId = newest?.state === DeploymentState.STORING ? newest.id : undefined;
  const kept = isGone(tx, stack) ? [] : withinLimits(withoutRepeats(versionsOf(tx, stack)), roomFor(tx, stack));
  const settle = ({ deploymentId, id, number, outcome }: NormalizedStackVersion): void => {
    const after = kept.find((each) => each.id === id);
    if (after === undefined) {
      if (deploymentId !== storingId) tx.stackVersions.remove(id);
    } else if (after.outcome !== outcome || after.number !== number) tx.stackVersions.update(after);
  };
  // One write, because a repeat takes the number of the version that it replaces.
  write(run, () => stored.forEach(settle));
}

/** Docker's CLI removes a stack object by object, without a deployment. */
function isGone(view: ReadTx, stack: string): boolean {
  const last = deploymentOf(view, { stack, requestId: "" });
  return last?.isRemoval === true || ((last === undefined || hasEnded(last)) && membersOf(view, stack).length === 0);
}

/** A version replaces the last one with its outcome if they have the same source, and takes its number. */
function withoutRepeats(versions: readonly NormalizedStackVersion[]): readonly NormalizedStackVersion[] {
  const kept: NormalizedStackVersion[] = [];
  for (const version of versions.toReversed()) {
    const last = kept.findLast(({ outcome }) => outcome === version.outcome);
    if (last === undefined || Buffer.compare(last.source, version.source) !== 0) kept.push(version);
    else kept[kept.indexOf(last)] = { ...version, number: last.number };
  }
  return kept.sort((a, b) => b.sequence - a.sequence);
}

/** The current version always stays. One in progress does not count yet, because it may turn out to be a repeat. */
function withinLimits(
  versions: readonly NormalizedStackVersion[],
  roomBytes: number,
): readonly NormalizedStackVersion[] {
  const current = versions.find(({ outcome }) => outcome === Outcome.COMPLETE);
  let [count, bytes] = current === undefined ? [0, 0] : [1, bytesOf(current)];
  return versions.filter((version) => {
    if (version === current || version.outcome === Outcome.DEPLOYING) return true;
    count += 1;
    bytes += bytesOf(version);
    return count <= VERSIONS_MAX && bytes <= roomBytes;
  });
}
