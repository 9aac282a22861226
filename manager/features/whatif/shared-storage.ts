// Predicts what happens to storage that a failed node serves.

import type { Mount } from "../../../proto/gen/specs.ts";
import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService } from "../../../proto/model/objects.ts";
import { storageKindOf } from "../../../proto/model/volume/storage.ts";
import { type Outage, runningTasks } from "./outage.ts";

export function sharedStorageImpacts(outage: Outage, { id, spec }: NormalizedService): readonly Impact[] {
  const { before, failedIds } = outage;
  const mounts = spec.task.container.mounts.filter((mount) => storageKindOf(mount) === "shared");
  return mounts.flatMap((mount) => {
    const subject = { kind: "volume", objectId: id, name: mount.source };
    const tasks = runningTasks(before, id);
    const server = failedIds.flatMap((each) => before.nodes.get(each) ?? []).find((node) => serves(node, mount));
    if (server === undefined || tasks.length === 0) return [];
    return Impact.create({
      ...subject,
      outcome: Impact_Outcome.LOST,
      detail: `${spec.name} mounts it from ${nodeName(server)}`,
      remedy: "use redundant storage, or a volume with a replica",
    });
  });
}

function serves(node: NormalizedNode, { volumeOptions: { o = "", device = "" } }: Mount): boolean {
  const host = /(?:^|,)addr=([^,]+)/.exec(o)?.[1] ?? /^(?:\/\/)?([^/:]+)[/:]/.exec(device)?.[1];
  return (
    host !== undefined &&
    [nodeName(node), node.status.addr, ...(node.description.tunnel?.ownAddrs ?? [])].includes(host)
  );
}
