// Plans how the names of local images pass to other managers while the manager that assigned them is down, demoted or
// removed. An inherited tag is withdrawn once a manager has its own again, so that it never hides a later build.

import type { InventoryTag } from "../../../proto/gen/blobs.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import type { ImageOpen } from "../../../proto/gen/streams.ts";
import { imageDigestOf } from "../../../proto/model/image/service-image.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { imageNeeds } from "../../persistence/store/image-needs.ts";
import { type LocalName, localNames } from "./names.ts";
import { recordTags } from "./recorded-tags.ts";
import type { TransferDeps } from "./transfer.ts";

export interface Handover {
  readonly node: NormalizedNode;
  readonly image: ImageOpen;
}

/** How many managers inherit a name. With two, it survives the loss of one of them even if that is the leader. */
const HEIRS = 2;

export class NameInheritance {
  readonly #deps: Pick<TransferDeps, "sources" | "store">;
  /** By node ID, the tags last reported as a manager. What a node reports after its demotion is not trusted. */
  readonly #reported = new Map<string, readonly InventoryTag[]>();

  constructor(deps: Pick<TransferDeps, "sources" | "store">) {
    this.#deps = deps;
    for (const { id, imageTags } of deps.store.view().nodes.all()) this.#reported.set(id, imageTags);
  }

  /** Stores what the next leader starts from. */
  record(): Promise<void> {
    return recordTags(this.#deps, this.#reported);
  }

  /** Call it after each report. */
  noteReport(nodeId: string): void {
    const { sources, store } = this.#deps;
    if (store.view().nodes.get(nodeId)?.role === NodeRole.MANAGER)
      this.#reported.set(nodeId, sources.locations.tagsOn(nodeId));
  }

  plan(): readonly Handover[] {
    const { sources, store } = this.#deps;
    const managers = [...store.view().nodes.all()].filter(
      ({ role, status }) => role === NodeRole.MANAGER && status.state !== NodeStatus_State.DOWN,
    );
    if (!managers.every(({ id }) => sources.takesPart(id))) return [];
    for (const { id } of managers) this.noteReport(id);
    const held = managers.flatMap((node) => sources.locations.tagsOn(node.id).map((tag) => ({ ...tag, node })));
    const byTag = Map.groupBy(held, ({ tag }) => tag);
    const isAssigned = ({ createdAtMs, digest, tag }: LocalName): boolean =>
      (byTag.get(tag) ?? []).some(
        (own) => own.isInherited !== true && (!own.isLocal || own.digest === digest || own.createdAtMs >= createdAtMs),
      );
    const heirsOf = (name: LocalName): readonly NormalizedNode[] => {
      const holders = sources.locations.readyNodesWith(name.digest, "whole");
      if (isAssigned(name) || holders.length === 0) return [];
      const tags = byTag.get(name.tag) ?? [];
      const heirs = tags.filter(({ digest }) => digest === name.digest);
      const taken = [...heirs, ...tags.filter(({ isInherited }) => isInherited !== true)].map(({ node }) => node);
      const cost = (node: NormalizedNode): number =>
        holders.includes(node) ? 0 : 1 + Number(node.description.diskNearlyFull);
      return managers
        .filter((node) => !taken.includes(node))
        .sort((a, b) => cost(a) - cost(b))
        .slice(0, Math.max(0, HEIRS - heirs.length));
    };
    const handovers = [
      ...held.filter((tag) => tag.isInherited === true && isAssigned(tag)).map((tag) => handover(tag.node, tag, true)),
      ...this.#orphans(managers, held).flatMap((name) => heirsOf(name).map((node) => handover(node, name, false))),
    ];
    // Forget what has been passed on, so that an heir can remove it for good.
    for (const [id, tags] of this.#reported) {
      if (managers.some((node) => node.id === id)) continue;
      const isKept = ({ tag }: InventoryTag): boolean =>
        handovers.some(({ image }) => image.name === tag) ||
        (!byTag.has(tag) && store.view().nodes.get(id) !== undefined);
      if (tags.some(isKept)) this.#reported.set(id, tags.filter(isKept));
      else this.#reported.delete(id);
    }
    return handovers;
  }

  /** The names whose manager is gone, of images that services need or that other nodes have. */
  #orphans(managers: readonly NormalizedNode[], held: readonly InventoryTag[]): readonly LocalName[] {
    const {
      sources: { locations },
      store,
    } = this.#deps;
    const needs = [...imageNeeds(store.view())].filter(({ container }) => locations.mayBeOnlyLocal(container));
    const needed = new Set(needs.map(({ container }) => imageDigestOf(container)));
    const left = [...this.#reported]
      .filter(([id]) => !managers.some((node) => node.id === id))
      .flatMap(([nodeId, tags]) => tags.map((tag) => ({ ...tag, nodeId })));
    const inUse = left.filter(
      ({ digest, isLocal, nodeId }) =>
        isLocal && locations.readyNodesWith(digest, "whole").some(({ id }) => needed.has(digest) || id !== nodeId),
    );
    const inherited = held.filter(({ isInherited }) => isInherited === true);
    const hosts = new Set(managers.map(({ description }) => description.hostname));
    const recorded = needs.filter(
      ({ container: { localImage } }) => localImage !== undefined && !hosts.has(localImage.node),
    );
    const names = [
      ...localNames(this.#deps, recorded, [...left, ...held]).filter(
        (name) => !inherited.some(({ tag }) => tag === name.tag),
      ),
      ...[...inUse, ...inherited.filter(({ digest }) => needed.has(digest))].sort(
        (a, b) => a.createdAtMs - b.createdAtMs || a.digest.localeCompare(b.digest),
      ),
    ];
    // The last one of each name counts.
    return [...new Map(names.map((name) => [name.tag, name])).values()];
  }
}

function handover(node: NormalizedNode, { digest, stacks, tag }: LocalName, isWithdrawn: boolean): Handover {
  return { node, image: { digest, name: tag, isReplica: true, inheritance: { stacks, isWithdrawn } } };
}
