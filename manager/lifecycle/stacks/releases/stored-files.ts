// Limits and reads the Compose files that a stack's releases store.

import { sum } from "../../../../proto/base/arrays.ts";
import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type {
  StackVersion,
  StackVersionsRequest,
  StackVersionsResponse,
} from "../../../../proto/gen/stack-versions.ts";
import type { DeployOptions } from "../../../../proto/gen/stacks.ts";
import { currentOf } from "../../../../proto/model/service/releases.ts";
import {
  type NormalizedStackVersion,
  Omission,
  Outcome,
  STORED_BYTES_MAX,
} from "../../../../proto/model/service/stack-versions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { driftOf } from "../plan/drift.ts";
import { settingsOf } from "../project/record.ts";
import { releasesOf } from "./history.ts";

const NO_BYTES = new Uint8Array(0);

export type StoredFiles = Pick<StackVersion, "fingerprints" | "omission" | "source">;

interface SentFiles extends Pick<StackVersion, "author" | "fingerprints" | "stack"> {
  /** As in DeployOptions. */
  readonly source: Uint8Array | undefined;
  readonly isByDeployer: boolean;
}

/** Files that cannot be stored never fail a deploy. */
export function filesToStore(
  view: ReadTx,
  { author, fingerprints, isByDeployer, source, stack }: SentFiles,
): StoredFiles {
  if (source === undefined) return omitted(Omission.NOT_SENT);
  if (source.length === 0 || source.length > STORED_BYTES_MAX.source) return omitted(Omission.TOO_LARGE);
  const own = view.stackVersions.all().filter((each) => isByDeployer && each.author === author && each.stack !== stack);
  const room = Math.min(roomFor(view, stack), STORED_BYTES_MAX.deployer - sum(own.map(bytesOf)));
  if (bytesOf({ source, fingerprints }) > room) return omitted(Omission.CLUSTER_FULL);
  // The copy does not keep the request's buffer alive.
  return { omission: Omission.NONE, source: Uint8Array.from(source), fingerprints };
}

export function omitted(omission: Omission): StoredFiles {
  return { omission, source: NO_BYTES, fingerprints: NO_BYTES };
}

/** Drops the oldest files that exceed the stack's room. Those of the current release and of one in progress stay. */
export function withinRoom(
  view: ReadTx,
  releases: readonly NormalizedStackVersion[],
): readonly NormalizedStackVersion[] {
  const current = currentOf(releases);
  let room = roomFor(view, releases[0]?.stack ?? "") - (current === undefined ? 0 : bytesOf(current));
  return releases.map((release) => {
    if (release === current || release.outcome === Outcome.DEPLOYING || bytesOf(release) === 0) return release;
    room -= bytesOf(release);
    return room >= 0 ? release : { ...release, ...omitted(Omission.CLUSTER_FULL) };
  });
}

/** Of two users who edit the same files, the second must not undo the first's changes. */
export function checkReplaces(view: ReadTx, { replaces, stack }: Pick<DeployOptions, "replaces" | "stack">): void {
  if (replaces === undefined) return;
  // A change without a deployment leaves the files as they are.
  const completed = releasesOf(view, stack).filter(({ outcome }) => outcome === Outcome.COMPLETE);
  const deployed = completed.find(({ deploymentId }) => deploymentId !== "")?.number ?? 0;
  if (replaces >= deployed && replaces <= (completed[0]?.number ?? 0)) return;
  throw preconditionError(`the file of stack ${stack} was replaced while you were editing: go back to the editor`);
}

export function getStackVersions(view: ReadTx, { number, stack }: StackVersionsRequest): StackVersionsResponse {
  const versions = releasesOf(view, stack);
  const current = currentOf(versions);
  const requested = number === 0 ? current : versions.find((each) => each.number === number);
  if (requested === undefined && number !== 0) throw noSuchRelease(stack, number);
  const isDeploying = versions[0]?.outcome === Outcome.DEPLOYING && versions[0].deploymentId !== "";
  return {
    versions: versions.map((version) => ({
      ...version,
      ...omitted(version.omission),
      services: [],
      meta: { ...version.meta, createdAtMs: version.releasedAtMs ?? version.meta.createdAtMs },
    })),
    current: current?.number ?? 0,
    settings: settingsOf(view, stack),
    source: requested?.source ?? NO_BYTES,
    differences: current?.omission === Omission.NONE && !isDeploying ? driftOf(view, current) : [],
  };
}

export function noSuchRelease(stack: string, number: number): Error {
  return notFound(`stack ${stack} has no release ${number}: see "tsswarm releases ${stack}"`);
}

function bytesOf({ fingerprints, source }: Pick<StackVersion, "fingerprints" | "source">): number {
  return source.length + fingerprints.length;
}

/** The bytes that the stack's releases may take. No stack displaces the files of another. */
function roomFor(view: ReadTx, stack: string): number {
  const others = sum(view.stackVersions.all().map((each) => (each.stack === stack ? 0 : bytesOf(each))));
  return Math.min(STORED_BYTES_MAX.stack, STORED_BYTES_MAX.cluster - others);
}
