// Says what the protection of a stack's volumes costs in disk space and write speed.

import { printBytes } from "../../../../proto/base/units.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { autoSizeBytes } from "../../../../proto/model/volume/auto-size.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type NodeQueryDeps, queryEach } from "../../../mechanisms/calls/query-nodes.ts";
import { measureVolumes } from "../../../mechanisms/calls/measure-volumes.ts";
import type { ServiceSlot } from "../../../mechanisms/volumes/placement/slots.ts";
import { nextTaskOf } from "../../../mechanisms/volumes/uses.ts";
import { homesOf } from "../plan/groups.ts";

/** Returns the bytes of data by the copy's ID. A copy is absent if its node does not respond in time. */
export async function measure(
  deps: NodeQueryDeps,
  { homes, view }: { readonly view: ReadTx; readonly homes: readonly NormalizedVolumeCopy[] },
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const sizes = new Map<string, number>();
  const nodes = view.nodes.all().filter(({ id }) => homes.some(({ nodeId }) => nodeId === id));
  const queries = queryEach(nodes, async (node) => {
    const own = homes.filter(({ nodeId }) => nodeId === node.id);
    const found = await measureVolumes(deps, { node, names: own.map(({ name }) => name) }, signal);
    for (const { id, name } of own) {
      const bytes = found.get(name);
      if (bytes !== undefined) sizes.set(id, bytes);
    }
  });
  await Array.fromAsync(queries);
  return sizes;
}

export function costNotes(
  view: ReadTx,
  slots: readonly ServiceSlot[],
  sizes: ReadonlyMap<string, number>,
): readonly WarningText[] {
  const homes = homesOf(view, slots);
  const volumes = new Map(
    slots.flatMap(({ service, slot }) =>
      service.spec.task.container.mounts.flatMap((mount) => {
        const options = sizedOptionsOf(mount);
        return options?.maxLossMs === undefined
          ? []
          : [[mountSourceForSlot(mount, nextTaskOf(service, slot)), options] as const];
      }),
    ),
  );
  let totalBytes = 0;
  const lines = [...volumes].map(([name, { capacityBytes, growthLimitBytes, replicas }]) => {
    const home = homes.find((copy) => copy.name === name);
    const hasBytes = home?.disk?.capacityBytes ?? 0;
    const dataBytes = home === undefined ? 0 : sizes.get(home.id);
    const isEstimate = growthLimitBytes !== undefined && hasBytes === 0;
    // A node with little free space chooses less.
    const bytes = isEstimate
      ? autoSizeBytes({ dataBytes: dataBytes ?? 0, roomBytes: Infinity })
      : Math.max(capacityBytes, hasBytes);
    totalBytes += bytes * replicas;
    const data =
      dataBytes === undefined
        ? " plus twice its data"
        : dataBytes > 0
          ? ` for its ${printBytes(dataBytes)} of data`
          : "";
    const size = isEstimate ? `about ${printBytes(bytes)}${data}` : printBytes(bytes);
    const growth = growthLimitBytes === undefined ? "" : ", and grows by itself";
    return asWarning("failover-cost", `volume ${name} takes ${size} on each of ${replicas} nodes${growth}`);
  });
  const total = `failover takes about ${printBytes(totalBytes)} of disk space in all`;
  const speed = "costs write speed: a volume with a size roughly halves a database's rate of synced writes";
  return [...lines.sort(), asWarning("failover-cost", `${total}, and ${speed}`)];
}
