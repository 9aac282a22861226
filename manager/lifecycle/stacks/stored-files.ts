// Creates and reads the stored versions of a stack's files. manager/lifecycle/stacks/versions.ts deletes them.

import { sum } from "../../../proto/base/arrays.ts";
import { notFound, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import {
  StackVersion,
  type StackVersionsRequest,
  type StackVersionsResponse,
} from "../../../proto/gen/stack-versions.ts";
import type { DeployOptions, Deployment } from "../../../proto/gen/stacks.ts";
import {
  type NormalizedStackVersion,
  OMISSION_TEXTS,
  Omission,
  Outcome,
  STORED_BYTES_MAX,
} from "../../../proto/model/service/stack-versions.ts";
import { DeploymentState, hasEnded, withMeta } from "../../../proto/model/service/stack.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import type { Draft } from "./plan/draft.ts";
import { driftOf } from "./plan/drift.ts";

const NO_BYTES = new Uint8Array(0);

interface NewVersion {
  readonly deployment: Deployment;
  /** As in DeployOptions. */
  readonly source: Uint8Array | undefined;
  readonly fingerprints: Uint8Array;
  readonly isByDeployer: boolean;
}

/** Files that cannot be stored never fail a deploy. */
export function addStackVersion(tx: WriteTx, { stack, warnings }: Draft, request: NewVersion): void {
  const { deployment, fingerprints, source } = request;
  const earlier = tx.stackVersions.byStack(stack);
  if (source === undefined && earlier.length === 0) return;
  const omission = omissionOf(tx, request);
  if (source !== undefined && omission !== Omission.NONE)
    warnings.push(
      asWarning("stack-files-not-stored", `the stack's files are not stored, because ${OMISSION_TEXTS[omission]}`),
    );
  const version = StackVersion.create({
    id: `${deployment.id}-version`,
    stack,
    number: Math.max(0, ...earlier.map(({ number }) => number)) + 1,
    // The sequence follows the clock instead of only counting up, because after a downgrade, other managers may have
    // versions that this one lacks.
    sequence: Math.max(tx.atMs, ...earlier.map(({ sequence }) => sequence)) + 1,
    deploymentId: deployment.id,
    author: deployment.author,
    omission,
    // The copy does not keep the request's buffer alive.
    ...(omission === Omission.NONE && { source: Uint8Array.from(source ?? []), fingerprints }),
  });
  tx.stackVersions.create(withMeta(version));
}

function omissionOf(view: ReadTx, { deployment, fingerprints, isByDeployer, source }: NewVersion): Omission {
  if (source === undefined) return Omission.NOT_SENT;
  if (source.length === 0 || source.length > STORED_BYTES_MAX.source) return Omission.TOO_LARGE;
  const { author, stack } = deployment;
  const own = view.stackVersions.all().filter((each) => isByDeployer && each.author === author && each.stack !== stack);
  const room = Math.min(roomFor(view, stack), STORED_BYTES_MAX.deployer - sum(own.map(bytesOf)));
  return bytesOf({ source, fingerprints }) > room ? Omission.CLUSTER_FULL : Omission.NONE;
}

export function bytesOf({ fingerprints, source }: Pick<StackVersion, "fingerprints" | "source">): number {
  return source.length + fingerprints.length;
}

/** The bytes that the stack's versions may take. No stack displaces the files of another. */
export function roomFor(view: ReadTx, stack: string): number {
  const others = sum(view.stackVersions.all().map((each) => (each.stack === stack ? 0 : bytesOf(each))));
  return Math.min(STORED_BYTES_MAX.stack, STORED_BYTES_MAX.cluster - others);
}

/** The versions of accepted deploys, newest first, with the outcomes that the leader has yet to record. */
export function versionsOf(view: ReadTx, stack: string): readonly NormalizedStackVersion[] {
  const versions = view.stackVersions.byStack(stack).flatMap((version) => {
    if (version.outcome !== Outcome.DEPLOYING) return version;
    const deployment = view.deployments.get(version.deploymentId);
    if (deployment === undefined || deployment.state === DeploymentState.STORING) return [];
    return { ...version, outcome: outcomeOf(deployment) };
  });
  return versions.sort((a, b) => b.sequence - a.sequence);
}

/** Of two users who edit the same version, the second must not undo the first's changes. */
export function checkReplaces(view: ReadTx, { replaces, stack }: Pick<DeployOptions, "replaces" | "stack">): void {
  if (replaces === undefined || replaces === (currentOf(versionsOf(view, stack))?.number ?? 0)) return;
  throw preconditionError(`the file of stack ${stack} was replaced while you were editing: go back to the editor`);
}

function currentOf(versions: readonly NormalizedStackVersion[]): NormalizedStackVersion | undefined {
  return versions.find(({ outcome }) => outcome === Outcome.COMPLETE);
}

function outcomeOf(deployment: Deployment): Outcome {
  if (!hasEnded(deployment)) return Outcome.DEPLOYING;
  if (deployment.state === DeploymentState.COMPLETE) return Outcome.COMPLETE;
  if (deployment.state === DeploymentState.FAILED) return Outcome.FAILED;
  return deployment.why?.code === "cancelled" ? Outcome.CANCELLED : Outcome.ROLLED_BACK;
}

export function getStackVersions(view: ReadTx, { number, stack }: StackVersionsRequest): StackVersionsResponse {
  const versions = versionsOf(view, stack);
  const current = currentOf(versions);
  const requested = number === 0 ? current : versions.find((each) => each.number === number);
  if (requested === undefined && number !== 0)
    throw notFound(`stack ${stack} has no version ${number}: see "stack config --deployed ${stack} --history"`);
  const isComparable = current?.omission === Omission.NONE && versions[0]?.outcome !== Outcome.DEPLOYING;
  return {
    versions: versions.map((version) => ({ ...version, source: NO_BYTES, fingerprints: NO_BYTES })),
    current: current?.number ?? 0,
    source: requested?.source ?? NO_BYTES,
    differences: isComparable ? driftOf(view, current) : [],
  };
}
