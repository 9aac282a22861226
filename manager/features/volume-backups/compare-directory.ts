// Passes a question of `up` or `rollback` about a directory's files to the node that has them.

import { invalid, notFound, unavailable } from "../../../proto/base/errors.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import type { CompareDirectoryRequest, CompareDirectoryResponse } from "../../../proto/gen/volumes.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import { EDITS_BYTES_MAX, LIST_BYTES_MAX } from "../../../proto/rpc/sent-files.ts";
import { type NodeQueryDeps, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { deployedServices } from "../../persistence/store/lookups.ts";
import { revisionsIn } from "../../persistence/store/revisions.ts";
import { directoryVolumes } from "./directories.ts";
import type { BackupDeps } from "./types.ts";

/** The node reads the files that the edits touch, which may be gigabytes. */
const RESPONSE_TIMEOUT_MS = 600_000;

/** Throws Unavailable if the node does not answer. */
export async function* compareDirectory(
  deps: BackupDeps & NodeQueryDeps,
  { nodeId, query, stack }: CompareDirectoryRequest,
  signal: AbortSignal,
): AsyncGenerator<CompareDirectoryResponse, void, undefined> {
  if (query === undefined || query.edits.length > EDITS_BYTES_MAX) throw invalid("the query is missing or too large");
  const view = deps.store.view();
  const volume = directoryVolumes(deps, view, stack).find(({ name }) => name === query.volume);
  if (volume?.nodeIds.includes(nodeId) !== true)
    throw notFound(`stack ${stack} has no directory volume ${query.volume} on that node`);
  const node = view.nodes.get(nodeId);
  if (node === undefined) throw unavailable(`the node of volume ${volume.name} was removed`);
  if (isDown(node)) throw unavailable(`node ${nodeName(node)} is down`);
  const isRestore = query.restoresExcept !== undefined;
  const specs = isRestore
    ? view.stackVersions.byStack(stack).flatMap((release) => [...revisionsIn(view, release).values()])
    : deployedServices(view);
  const seed = specs
    .flatMap(({ spec }) => spec.task.container.mounts)
    .flatMap(({ source, volumeSeed }) => (source === volume.name ? (volumeSeed ?? []) : []))
    .filter(({ files }) => files?.stack === stack)
    .find(({ digest, files }) => (isRestore ? digest === query.seed?.digest : files?.content === volume.content));
  const open = { sizes: false, labels: [], directory: { ...query, seed } };
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case !== "stdout") return true;
    pieces.push(frame.value);
    bytes += frame.value.length;
    return bytes <= LIST_BYTES_MAX;
  };
  const kind = { $case: "volumes", value: open } as const;
  // No task on the node has an earlier seed, so it could not fetch one otherwise.
  const release = seed && deps.imageRights?.send(nodeId, seed.digest);
  const error = await queryNode(deps, { node, kind, ms: RESPONSE_TIMEOUT_MS, take }, signal).finally(release);
  if (error !== undefined) throw unavailable(error);
  if (bytes === 0) throw unavailable(`node ${nodeName(node)} needs an upgrade to compare files`);
  for (const data of pieces) yield { data };
}
