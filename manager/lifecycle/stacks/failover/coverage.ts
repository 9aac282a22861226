// Divides a stack's mounts into those that x-tsswarm.failover protects, those that need no protection, and those that
// would keep a service down or out of step with the others after a failover. Read-only.

import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec as Spec } from "../../../../proto/model/objects.ts";
import { isGlobal } from "../../../../proto/model/service/mode.ts";
import { whySpreads } from "../../../../proto/model/service/spread.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { dataTitle } from "../../../../proto/model/volume/host-path.ts";
import { singleWriterMounts } from "../../../../proto/model/volume/sharing.ts";
import { dataSourceOf, isPerNode, isPerSlot, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isHome } from "../../../mechanisms/volumes/copies.ts";

export interface Coverage {
  readonly covers: (mount: Mount) => boolean;
  readonly errors: readonly string[];
  readonly notes: readonly WarningText[];
}

interface Use {
  readonly spec: Spec;
  readonly mount: Mount;
}

/** Why a mount is not protected. It is harmless unless it has a fix. */
interface Gap {
  readonly reason: string;
  readonly fix?: string | undefined;
}

export function coverageOf(view: ReadTx, specs: readonly Spec[]): Coverage {
  const uses = specs
    .flatMap((spec) => spec.task.container.mounts.map((mount) => ({ spec, mount })))
    .filter(({ mount }) => storageKindOf(mount) !== "none");
  const gaps = new Map(uses.map((use) => [use, gapOf(view, use)]));
  // A reader with a single copy gives the volume a home, and so depends on that node as a writer does.
  const owning = uses.filter(
    (use) => gaps.get(use) === undefined && (!use.mount.readOnly || use.mount.volumeSingleCopy),
  );
  const names = new Set(owning.map(({ mount }) => mount.source));
  const covers = ({ source, type }: Mount): boolean => type === Mount_Type.VOLUME && names.has(source);
  const errors: string[] = [];
  const notes: WarningText[] = [];
  for (const [{ mount, spec }, gap] of gaps) {
    if (gap === undefined || (mount.readOnly && !covers(mount) && !isTiedToHome(view, mount))) continue;
    const isBeside = spec.task.container.mounts.some((other) => covers(other) && !other.readOnly);
    const fix = covers(mount)
      ? "other services need one copy of it, so give this service a volume of its own, or let it run on one node"
      : (gap.fix ?? (isBeside ? "move that mount to a service without volumes, or make it read-only" : undefined));
    const subject = `${dataTitle(dataSourceOf(mount))} of service ${spec.name}`;
    if (fix !== undefined) errors.push(`${subject} cannot be protected, because ${gap.reason}: ${fix}`);
    else notes.push(asWarning("not-failing-over", `${subject} does not fail over, because ${gap.reason}`));
  }
  return { covers, errors, notes };
}

function gapOf(view: ReadTx, { mount, spec }: Use): Gap | undefined {
  const kind = storageKindOf(mount);
  const list = (key: string): string => `list ${mount.target} under x-tsswarm.${key}`;
  if (kind === "shared" || view.volumes.byName(dataSourceOf(mount)).some(({ shared }) => shared)) {
    const waits = !isGlobal(spec) && singleWriterMounts(spec).includes(mount);
    const fix = `use a plain volume, or ${list("shared_volumes")} if a new task may write while the old one might still run`;
    return {
      reason: "it is on shared storage, which keeps the writes that a failover loses",
      fix: waits ? fix : undefined,
    };
  }
  if (isGlobal(spec) || mount.volumePerNode === true || isPerNode(mount)) return { reason: "each node has its own" };
  if (kind === "host")
    return {
      reason: "it is on the node's own file system",
      fix: `copy its data into a named volume (or, with "tsswarm up", a relative path such as ./data), mount it read-only, or ${list("per_node_volumes")} if its data is disposable`,
    };
  if (!(STACK_LABEL in mount.volumeLabels))
    return {
      reason: "it is external, and a deploy changes only the stack's own volumes",
      fix: `replace "external: true" with "name: ${mount.source}", which keeps its data`,
    };
  const spreads = isPerSlot(mount) ? undefined : whySpreads(spec);
  if (spreads === undefined) return undefined;
  return {
    reason: `${spreads} gives each node its own copy`,
    fix: `remove that, put {{.Task.Slot}} in the volume's name, or ${list("per_node_volumes")} if its data is disposable`,
  };
}

/** A reader of another stack's volume runs only where that is. */
function isTiedToHome(view: ReadTx, mount: Mount): boolean {
  const homes =
    storageKindOf(mount) === "local" && mount.volumePerNode !== true ? view.volumes.byName(mount.source) : [];
  return homes.some((copy) => isHome(copy) && copy.protection === undefined);
}
