// Copies newly stored project files to a majority of the managers, so that they survive whatever the cluster's state
// survives. The image copier serves the other managers later.

import { preconditionError } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { ReplicateFilesRequest } from "../../../proto/gen/control.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import type { ServiceImage } from "../../../proto/model/image/mounted-images.ts";
import { FILES_REPOSITORY } from "../../../proto/model/image/project-files.ts";
import { nodeName, isDown } from "../../../proto/model/node.ts";
import { imageNeeds } from "../../persistence/store/image-needs.ts";
import { type TransferDeps, awaitReports, haveAllReported, transferImage } from "./transfer.ts";

/** Returns whether a running manager has them. Throws FailedPrecondition if too many copies fail. */
export async function replicateFiles(
  deps: TransferDeps,
  { digest, dryRun, stack }: ReplicateFilesRequest,
  signal: AbortSignal,
): Promise<boolean> {
  const isFound = (): boolean => deps.sources.locations.filesStackOf(digest) === stack;
  // The report of an upload may still be under way, and a new leader has no reports at first.
  await awaitReports(deps, signal, () => isFound() || (dryRun && haveAllReported(deps)));
  const found = isFound();
  if (found && !dryRun) await copyToMajority(deps, digest, signal);
  return found;
}

async function copyToMajority(deps: TransferDeps, digest: string, signal: AbortSignal): Promise<void> {
  const { sources, store } = deps;
  const managers = store
    .view()
    .nodes.all()
    .filter(({ role }) => role === NodeRole.MANAGER);
  const holders = new Set(sources.locations.readyNodesWith(digest, "whole").map(({ id }) => id));
  const others = managers.filter(({ id }) => !holders.has(id));
  let missing = Math.floor(managers.length / 2) + 1 - (managers.length - others.length);
  if (missing <= 0) return;
  const image = { digest, name: `${FILES_REPOSITORY}@${digest}`, isReplica: true };
  const failures: string[] = [];
  const copies = new Group(signal);
  for (const node of others)
    copies.spawn(async (until) => {
      await awaitReports(deps, until, () => sources.takesPart(node.id));
      const error = await transferImage(deps, { image, node }, until);
      if (error !== "") failures.push(`${nodeName(node)}: ${error}`);
      else if (--missing === 0) copies.stop();
    });
  await copies.join();
  signal.throwIfAborted();
  if (missing > 0) throw preconditionError(`a majority of the managers must have a copy (${failures.join("; ")})`);
}

/** Waits for the copier before a demotion. Throws FailedPrecondition if no other manager gets this one's files. */
export async function awaitFileCopies(deps: TransferDeps, nodeId: string, signal: AbortSignal): Promise<void> {
  const { sources, store } = deps;
  const managers = store
    .view()
    .nodes.all()
    .filter((node) => node.spec.role === NodeRole.MANAGER && !isDown(node));
  const leaving = managers.find(({ id }) => id === nodeId);
  if (leaving === undefined || managers.length === 1) return;
  const needed = [...imageNeeds(store.view())].flatMap(({ container }) => (container.files ? container : []));
  const isOnlyThere = ({ imageDigest = "" }: ServiceImage): boolean => {
    const holders = sources.locations.readyNodesWith(imageDigest, "whole");
    if (holders.some(({ id, spec }) => id !== nodeId && spec.role === NodeRole.MANAGER)) return false;
    return !sources.takesPart(nodeId) || holders.some(({ id }) => id === nodeId);
  };
  await awaitReports(deps, signal, () => !needed.some(isOnlyThere));
  const files = needed.find(isOnlyThere)?.files;
  if (files !== undefined)
    throw preconditionError(
      `no manager other than ${nodeName(leaving)} has ${files.path} of stack ${files.stack} yet: try again later, and check their disk space and "tsswarm network doctor"`,
    );
}
