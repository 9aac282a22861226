// Finds the data that a stack writes to, and which of it a release can take back.

import { compareText } from "../../../../proto/base/text.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { dataMountsOf, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { slotOfVolume } from "../../../mechanisms/volumes/backups/users.ts";
import { deployedServices, liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { usersIn } from "../volumes.ts";

export type DataUser = Pick<NormalizedService, "id" | "spec">;

export interface StackData {
  /** The homes of the volumes that have a size, and that only this stack uses. */
  readonly homes: readonly NormalizedVolumeCopy[];
  /** Why each other volume or host path cannot be taken back, by name. */
  readonly uncovered: ReadonlyMap<string, string>;
  /** The volumes that each service writes to, except those of which each task has its own. */
  readonly written: readonly (readonly string[])[];
}

/** `planned` are the services that the stack is about to get. Their mounts count beside those of its current ones. */
export function stackDataOf(view: ReadTx, stack: string, planned: readonly DataUser[]): StackData {
  const services = [...deployedServices(view).filter(({ spec }) => belongsTo(spec, stack)), ...planned];
  const uncovered = new Map<string, string>();
  const names = new Set<string>();
  for (const service of services)
    for (const mount of dataMountsOf(service.spec.task.container.mounts)) {
      const kind = storageKindOf(mount);
      const found = kind === "local" ? volumesOf(view, service, mount) : [];
      for (const name of found) names.add(name);
      if (found.length === 0) uncovered.set(mount.source, whyNoVolume(mount));
    }
  const homes: NormalizedVolumeCopy[] = [];
  let usersOf: ReturnType<typeof usersIn> | undefined;
  for (const name of [...names].sort(compareText)) {
    const [home, ...others] = currentCopies(view, name);
    if (home === undefined) continue;
    const why =
      whyNoSnapshots(home, others) ??
      whyNotOwn(view, { home, stack, users: (usersOf ??= usersIn(view))(view.volumes.byName(name)) });
    if (why === undefined) homes.push(home);
    else uncovered.set(name, why);
  }
  const written = services.map(({ spec }) =>
    dataMountsOf(spec.task.container.mounts)
      .filter(({ readOnly, source }) => !readOnly && !isTemplate(source))
      .map(({ source }) => source),
  );
  return { homes, uncovered, written };
}

function volumesOf(view: ReadTx, service: DataUser, mount: Mount): readonly string[] {
  if (!isTemplate(mount.source)) return [mount.source];
  return view.volumes.all().flatMap(({ name }) => (slotOfVolume(service, mount, name) === undefined ? [] : name));
}

function whyNoVolume(mount: Mount): string {
  const kind = storageKindOf(mount);
  if (kind === "shared") return "it is shared storage";
  if (kind === "local") return "its name differs by node, or no task has created it";
  return mount.type === Mount_Type.BIND ? "it is a bind mount" : "it has a device option";
}

function whyNoSnapshots(home: NormalizedVolumeCopy, others: readonly NormalizedVolumeCopy[]): string | undefined {
  if (home.shared || isOnHost(home)) return home.shared ? "it is shared storage" : "it has a device option";
  if (others.length > 0) return "several nodes each have their own copy";
  return home.disk?.capacityBytes ? undefined : "it is a plain volume, which has no size and no snapshots";
}

function whyNotOwn(
  view: ReadTx,
  { home, stack, users }: Readonly<{ home: NormalizedVolumeCopy; stack: string; users: readonly string[] }>,
): string | undefined {
  const isOwn = (name: string): boolean => {
    const spec = liveServiceNamed(view, name)?.spec;
    return spec === undefined ? name.startsWith(`${stack}_`) : belongsTo(spec, stack);
  };
  // A deployer reads this, so it names no other stack.
  if (!users.every(isOwn)) return "a service outside the stack also uses it";
  return home.stack && home.stack !== stack ? "it belongs to another stack" : undefined;
}
