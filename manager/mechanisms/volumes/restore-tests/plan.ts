// Decides where a restore test runs, and what its job does.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { RestoreTestSpec } from "../../../../proto/gen/backup-specs.ts";
import { RestoreTestRun } from "../../../../proto/gen/restore-tests.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import type { NewId } from "../../passes/pass.ts";
import { requiredLimits } from "../../placement/limits.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { noDestinationText, whyLocked } from "../backups/jobs.ts";
import { type RestoreRequest, placeRestore, restoreTargetOf } from "../backups/restore-target.ts";
import { currentCopies } from "../backups/source.ts";
import { type VolumeOwner, ownersOf } from "../backups/users.ts";
import type { NewJob } from "../jobs.ts";
import { plannedTask } from "../placement/slots.ts";
import { commandOwnerOf, testCommandOf } from "./command.ts";
import type { TestKey } from "./runs.ts";

interface TestRequest
  extends TestKey, Pick<RestoreTestRun, "isAsScheduled" | "snapshotId" | "stack">, Pick<RestoreRequest, "limits"> {
  readonly spec: RestoreTestSpec;
  /** The user's choice. */
  readonly node?: NormalizedNode | undefined;
  /** Whether the backup is known to be of a volume with a size. */
  readonly isSized?: boolean;
}

export interface TestPlan {
  readonly run: RestoreTestRun;
  readonly job: NewJob;
  readonly node: NormalizedNode;
  /** The service whose image runs the command, if there is one. */
  readonly owner: VolumeOwner | undefined;
}

/** Throws a SwarmError if the test cannot run. */
export function planTest(tx: ReadTx, request: TestRequest, newId: NewId): TestPlan {
  const { destinationName, isAsScheduled, snapshotId, spec, volume } = request;
  const [destination] = tx.backupDestinations.byName(destinationName);
  if (destination === undefined) throw preconditionError(noDestinationText(destinationName));
  const locked = whyLocked(destination);
  if (locked !== undefined) throw preconditionError(locked);
  const owner = commandOwnerOf(tx, volume, spec);
  const sized = ownersOf(tx, volume).find(({ mount }) => sizedOptionsOf(mount) !== undefined)?.mount;
  const isSized = sized !== undefined || request.isSized === true;
  const id = newId();
  const node = scratchNode(tx, {
    name: `${volume} (test)`,
    source: volume,
    node: request.node,
    isSized,
    limits: request.limits,
    enforced: owner && requiredLimits(tx, plannedTask(owner, "")),
  });
  const hostname = nodeName(node);
  const value = {
    snapshotId,
    destinationId: destination.id,
    stagedId: id,
    options: sized?.volumeOptions ?? {},
    // A deployer's image gets only its stack's data, whoever starts the test.
    stack: request.stack || (owner?.mount.volumeStack ?? ""),
    command: owner && testCommandOf(owner, { id, node, spec }),
  };
  return {
    run: RestoreTestRun.create({ id, snapshotId, hostname, isAsScheduled, stack: request.stack }),
    job: { id: newId(), ownerId: id, volume, nodeId: node.id, work: { $case: "restoreTest", value } },
    node,
    owner,
  };
}

/** Places it like a restore under another name, but prefers a node that has the data and the image anyway. */
function scratchNode(tx: ReadTx, request: RestoreRequest & { readonly source: string }): NormalizedNode {
  const [copy] = currentCopies(tx, request.source);
  const preferred = placeRestore(tx, { ...request, node: request.node ?? tx.nodes.get(copy?.nodeId ?? "") });
  return (preferred.kind === "node" ? preferred : restoreTargetOf(tx, request)).node;
}

export function testsRunningOn(tx: ReadTx, nodeId: string): number {
  return tx.volumeJobs.byNode(nodeId).filter(({ work }) => work?.$case === "restoreTest").length;
}
