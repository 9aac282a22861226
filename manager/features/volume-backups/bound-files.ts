// Asks the nodes whether tasks have changed a stack's bound files, because `up` must not overwrite those.

import type { StreamFrame } from "../../../proto/gen/streams.ts";
import { type BoundFileCopy, type BoundFileState, VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { isDown } from "../../../proto/model/node.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { FILE_LABEL } from "../../../proto/model/volume/bound-file.ts";
import { fileOfVolume } from "../../../proto/model/volume/project-volumes.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { hostOf, isHome } from "../../mechanisms/volumes/copies.ts";
import type { BackupDeps } from "./types.ts";
import { type NodeQueryDeps, queryEach, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { diskStateOf } from "../../../proto/model/volume/epoch.ts";

const RESPONSE_TIMEOUT_MS = 20_000;

/** A copy whose node does not respond has no state. That node still never overwrites a changed file. */
export async function boundFiles(
  deps: BackupDeps & NodeQueryDeps,
  { stack, view }: { readonly view: ReadTx; readonly stack: string },
  signal: AbortSignal,
): Promise<BoundFileCopy[]> {
  const stackOf = deps.backupAccess?.stacksOf(view);
  const copies = view.volumes
    .all()
    .filter(({ name }) => fileOfVolume({ name, stack }) !== undefined)
    .filter(({ name }) => stackOf === undefined || stackOf(name, stack) === stack)
    .filter((copy) => isHome(copy) || (!copy.stale && diskStateOf(copy) === VolumeDisk_State.ACTIVE));
  const open = { sizes: false, files: true, labels: [FILE_LABEL, `${STACK_LABEL}=${stack}`] };
  const answers = queryEach([...Map.groupBy(copies, ({ nodeId }) => nodeId)], async ([nodeId, own]) => {
    const states = new Map<string, BoundFileState | undefined>(own.map(({ name }) => [name, undefined]));
    const take = (frame: StreamFrame["frame"]): boolean => {
      for (const { file, name } of frame?.$case === "volumes" ? frame.value.volumes : [])
        if (states.has(name)) states.set(name, file);
      return true;
    };
    const node = view.nodes.get(nodeId);
    if (node !== undefined && !isDown(node))
      await queryNode(deps, { node, kind: { $case: "volumes", value: open }, ms: RESPONSE_TIMEOUT_MS, take }, signal);
    return own.map((copy) => ({ volume: copy.name, hostname: hostOf(view, copy), state: states.get(copy.name) }));
  });
  return (await Array.fromAsync(answers)).flat();
}
