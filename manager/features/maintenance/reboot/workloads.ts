// The effects of a reboot that only its node knows: standalone containers stop, and anonymous volumes are deleted.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { RebootEffect } from "../../../../proto/gen/maintenance.ts";
import type { StreamFrame, Workloads } from "../../../../proto/gen/streams.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { type NodeQueryDeps, queryNode } from "../../../mechanisms/calls/query-nodes.ts";
import { lossText, privateCopiesOf } from "../../../mechanisms/volumes/private-copies.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

const QUERY_MS = 10_000;
const NAMES_MAX = 10;
const NAME_LENGTH_MAX = 200;

export async function queryWorkloads(
  deps: NodeQueryDeps,
  node: NormalizedNode,
  signal: AbortSignal,
): Promise<Workloads> {
  const received: Workloads[] = [];
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case === "workloads") received.push(frame.value);
    return received.length === 0;
  };
  const failure = await queryNode(deps, { node, kind: { $case: "workloads", value: {} }, ms: QUERY_MS, take }, signal);
  if (received[0] !== undefined) return received[0];
  throw preconditionError(
    `cannot list the containers of node ${nodeName(node)}: ${failure ?? "it sent no result"}; check its daemon, and try again`,
  );
}

export function workloadEffects(
  tx: ReadTx,
  nodeId: string,
  { anonymousVolumes, containers }: Workloads,
): readonly RebootEffect[] {
  const losses = [...Map.groupBy(anonymousVolumes, ({ serviceId }) => serviceId)].flatMap(([id, volumes]) => {
    const spec = tx.services.get(id)?.spec;
    if (spec === undefined || isJob(spec)) return [];
    const text = `service ${spec.name}: the data in ${listed(volumes.map(({ target }) => target))} is lost, because no named volume is mounted there`;
    return { nodeId, text, downtimeKey: `anonymous-volume/${id}` };
  });
  for (const copy of privateCopiesOf(tx, tx.tasks.byNode(nodeId)))
    losses.push({ nodeId, text: lossText(copy), downtimeKey: `bound-file/${copy.task.serviceId}` });
  if (containers.length === 0) return losses;
  const text = `standalone containers stop: ${listed(containers)}`;
  return [...losses, { nodeId, text, downtimeKey: `containers/${nodeId}` }];
}

function listed(names: readonly string[]): string {
  return shortList([...new Set(names)].map((name) => sanitizeLine(name.slice(0, NAME_LENGTH_MAX))).sort(), NAMES_MAX);
}
