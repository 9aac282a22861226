// Finds the services that reference a volume on a node, whether or not a task uses it now. Templates are expanded for
// that node.

import { unlessInvalid } from "../../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { type NormalizedNode, type NormalizedService, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { type TemplateContext, renderTemplate, isTemplate } from "../../../proto/model/task/template.ts";
import { specsOf } from "../../../proto/model/service/working-spec.ts";
import { dataSourceOf, storageKindOf } from "../../../proto/model/volume/storage.ts";
import { activeDeploymentSteps, liveServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** A placeholder for any slot number during template expansion. */
export const ANY_SLOT = "7391846205";

type PlannedService = Pick<NormalizedService, "id" | "spec">;

interface Named {
  readonly service: PlannedService;
  readonly source: string;
}

export class VolumeNames {
  readonly #tx: ReadTx;
  readonly #plain: ReadonlyMap<string, readonly Named[]>;
  readonly #templates: readonly Named[];

  /**
   * `mountsOf` selects the mounts that count. All mounts of `planned` count, and services being removed are ignored.
   */
  constructor(
    tx: ReadTx,
    mountsOf: (service: NormalizedService) => readonly Mount[],
    planned: readonly PlannedService[] = [],
  ) {
    const existing = liveServices(tx);
    const named = [
      ...existing.flatMap((service) => namedBy(service, mountsOf(service))),
      ...planned.flatMap((service) => namedBy(service, service.spec.task.container.mounts)),
    ];
    this.#tx = tx;
    this.#plain = Map.groupBy(named, ({ source }) => source);
    this.#templates = named.filter(({ source }) => isTemplate(source));
  }

  /** Returns a function that maps a volume name on this node to the sorted names of its services. */
  on(
    node: Pick<NormalizedNode, "id"> & Partial<Pick<NormalizedNode, "description">>,
  ): (name: string) => readonly string[] {
    const { architecture = "", os = "" } = node.description?.platform ?? {};
    const hostname = node.description?.hostname ?? "";
    const Node = { ID: node.id, Hostname: hostname, Platform: { OS: os, Architecture: architecture } };
    const tasks = Map.groupBy(this.#templates.length === 0 ? [] : this.#tx.tasks.byNode(node.id), (t) => t.serviceId);
    const patterns = this.#templates.map(({ service, source }) => {
      const Service = { ID: service.id, Name: service.spec.name, Labels: service.spec.labels };
      // A name containing a task ID is needed only while that task exists, because no later task gets it.
      const own = (tasks.get(service.id) ?? []).map((task) => ({
        ID: task.id,
        Name: `${taskName(task)}.${task.id}`,
        Slot: task.slot === 0 ? node.id : String(task.slot),
      }));
      const others = [ANY_SLOT, "1", node.id].map((Slot) => ({ ID: "/", Name: "/", Slot }));
      const names = [...others, ...own].flatMap((Task) => filledIn(source, { Service, Node, Task }));
      return { service, forms: [...new Set(names)].map((name) => name.split(ANY_SLOT)) };
    });
    return (name) => {
      const filled = patterns.filter(({ forms }) => forms.some((parts) => isJoinedBySlot(name, parts)));
      const found = [...(this.#plain.get(name) ?? []), ...filled];
      return [...new Set(found.map(({ service }) => service.spec.name))].sort();
    };
  }
}

/** The mounts that a service has now, and those that a rollback would give it. */
export function currentAndPreviousMounts(service: NormalizedService): readonly Mount[] {
  return specsOf(service).flatMap(({ task }) => task.container.mounts);
}

/** Returns the services that active stack deployments will write, or would restore on failure. */
export function plannedServices(tx: ReadTx): readonly PlannedService[] {
  return activeDeploymentSteps(tx)
    .flatMap(({ service, specBefore }) => [service, specBefore].filter((spec) => spec !== undefined))
    .map((spec) => ({ id: "", spec: normalizeServiceSpec(spec) }));
}

function namedBy(service: PlannedService, mounts: readonly Mount[]): readonly Named[] {
  const volumes = mounts.filter(({ source, type }) => type === Mount_Type.VOLUME && source !== "");
  const paths = mounts.filter((mount) => storageKindOf(mount) === "host").map(dataSourceOf);
  return [...new Set([...volumes.map(({ source }) => source), ...paths])].map((source) => ({ service, source }));
}

function filledIn(source: string, info: TemplateContext): readonly string[] {
  // The node rejects a task whose template fails, so it has no volume.
  return unlessInvalid(() => [renderTemplate(source, info)]) ?? [];
}

/** Whether the name consists of the parts joined by one slot number. */
function isJoinedBySlot(name: string, parts: readonly string[]): boolean {
  return parts.length === 1 ? name === parts[0] : joiningSlot(name, parts) !== undefined;
}

/** The slot number that joins two or more parts into the name, if there is one. */
export function joiningSlot(name: string, parts: readonly string[]): number | undefined {
  const [first = ""] = parts;
  const digits = (name.length - parts.join("").length) / (parts.length - 1);
  const slot = name.slice(first.length, first.length + digits);
  return /^\d+$/.test(slot) && parts.join(slot) === name ? Number(slot) : undefined;
}
