// Uses the nodes' reports to find which nodes have an image that may not be in any registry, or why it is unavailable.

import { shortList } from "../../../../proto/base/text.ts";
import type { FindTagRequest, InventoryTag, TagOnNode } from "../../../../proto/gen/blobs.ts";
import { HostOrder_Action } from "../../../../proto/gen/maintenance.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import type { ImageNeed } from "../../../../proto/model/image/needs.ts";
import { repositoryOfImage } from "../../../../proto/model/image/reference.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { imageDigestOf } from "../../../../proto/model/image/service-image.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ImageDirectory } from "./directory.ts";
import type { ImageInventories } from "./inventories.ts";

export interface ImageLocationsOptions {
  readonly store: Store;
  readonly directory: ImageDirectory;
  readonly inventories: ImageInventories;
}

type Container = ImageNeed["container"];

const NAMES_MAX = 3;

export class ImageLocations {
  readonly #options: ImageLocationsOptions;

  constructor(options: ImageLocationsOptions) {
    this.#options = options;
  }

  /** Whether no node has reported an image yet. */
  get isEmpty(): boolean {
    return this.#options.inventories.isEmpty;
  }

  /** Whether the image is pinned and reported, but no node has seen it in the repository that the service names. */
  isUnpublished(container: Container): boolean {
    const provenance = this.#options.inventories.provenance(imageDigestOf(container) ?? "");
    if (provenance === undefined) return false;
    const { publishedIn } = provenance;
    return publishedIn.length === 0 || !publishedIn.includes(repositoryOfImage(container.image) ?? "");
  }

  /** Like isUnpublished, but relies on the service's own record if no node has reported the image. */
  mayBeOnlyLocal(container: Container): boolean {
    const digest = imageDigestOf(container);
    if (digest === undefined) return false;
    if (container.files !== undefined) return true;
    const isReported = this.#options.inventories.provenance(digest) !== undefined;
    return isReported ? this.isUnpublished(container) : container.localImage !== undefined;
  }

  /** Whether the tag was built or loaded on a worker, and on no manager. */
  isLocalToWorkers(tag: string): boolean {
    const { inventories, store } = this.#options;
    const holders = [...store.view().nodes.all()].filter(({ id }) => inventories.tag(id, tag)?.isLocal === true);
    return holders.length > 0 && holders.every(({ role }) => role !== NodeRole.MANAGER);
  }

  /**
   * Resolves the tag on the other managers, and on workers only on request, because they must not choose which image a
   * service runs. Workers can query only their packages, by image ID.
   */
  findTag({ tag, withWorkers = false }: FindTagRequest, asker: NormalizedNode): readonly TagOnNode[] {
    const { inventories, store } = this.#options;
    const packages = this.packagesFor(asker).filter((found) => found.tag?.imageId === tag);
    if (packages.length > 0 || asker.role !== NodeRole.MANAGER) return packages;
    return [...store.view().nodes.all()]
      .filter(({ id, role }) => (withWorkers || role === NodeRole.MANAGER) && id !== asker.id)
      .map(({ description: { hostname }, id }) => ({ hostname, tag: inventories.tag(id, tag) }))
      .filter((found) => found.tag !== undefined);
  }

  /** The managers' images of the packages that the node has been ordered to fetch. */
  packagesFor({ hostOrder }: NormalizedNode): readonly TagOnNode[] {
    if (hostOrder?.action !== HostOrder_Action.PREPARE) return [];
    const ids = [hostOrder.next?.imageId, hostOrder.previous?.imageId];
    return this.managerTags().filter(({ tag }) => tag.imageId !== undefined && ids.includes(tag.imageId));
  }

  /** Whether the node that built or loaded the image has reported it to this leader. */
  isReportedAsLocal(digest: string): boolean {
    return this.#options.inventories.provenance(digest)?.isLocal === true;
  }

  /** Whether a manager has reported the image as built for a deploy. */
  isBuild(digest: string): boolean {
    return this.#options.inventories.provenance(digest)?.isBuild === true;
  }

  /** Whose project files these are, if a running manager has them. Workers are not trusted to say. */
  filesStackOf(digest: string): string | undefined {
    const manager = this.readyNodesWith(digest, "whole").find(({ role }) => role === NodeRole.MANAGER);
    return manager && this.#options.inventories.filesStack(manager.id, digest);
  }

  tagOn(nodeId: string, tag: string): InventoryTag | undefined {
    return this.#options.inventories.tag(nodeId, tag);
  }

  tagsOn(nodeId: string): readonly InventoryTag[] {
    return this.#options.inventories.tags(nodeId);
  }

  managerTags(): readonly { readonly nodeId: string; readonly hostname: string; readonly tag: InventoryTag }[] {
    const { inventories, store } = this.#options;
    return [...store.view().nodes.all()]
      .filter(({ role }) => role === NodeRole.MANAGER)
      .flatMap(({ description: { hostname }, id }) =>
        inventories.tags(id).map((tag) => ({ nodeId: id, hostname, tag })),
      );
  }

  /** Includes the nodes that have it only in unpacked form. */
  nodesStoring(digest: string): readonly NormalizedNode[] {
    const { inventories, store } = this.#options;
    return store
      .view()
      .nodes.all()
      .filter(({ id }) => inventories.has(id, digest) === true);
  }

  /** Returns the ready nodes that have the complete image, or that are fetching it. */
  readyNodesWith(digest: string, kind: "whole" | "fetching"): readonly NormalizedNode[] {
    const { directory, store } = this.#options;
    return directory
      .nodesWith(digest, kind)
      .flatMap((id) => store.view().nodes.get(id) ?? [])
      .filter(({ status }) => status.state === NodeStatus_State.READY);
  }

  /** Explains a missing source by naming the down nodes that have the image. Returns "" if there are none. */
  whyNoSource(digest: string, askerId: string): string {
    const { inventories, store } = this.#options;
    const view = store.view();
    const wanting = view.tasks.byNode(askerId).find(({ spec }) => imageDigestOf(spec.container) === digest);
    if (wanting === undefined) return "";
    if (inventories.provenance(digest) !== undefined && !this.isUnpublished(wanting.spec.container)) return "";
    // A node that went down before this leader was elected has not reported, but its tasks show which images it had.
    const ranOn = new Set(
      view.tasks
        .byService(wanting.serviceId)
        .filter(({ spec }) => imageDigestOf(spec.container) === digest)
        .filter(({ status }) => status.state === TaskState.RUNNING || status.container !== undefined)
        .map(({ nodeId }) => nodeId),
    );
    const holders = [...view.nodes.all()].filter(
      ({ id }) => id !== askerId && (inventories.has(id, digest) ?? ranOn.has(id)),
    );
    return holders.length > 0 && holders.every(isDown) ? onlyOn(holders) : "";
  }

  /**
   * Explains why no node can get the image. Returns undefined unless it was created on a node, was never pushed, and
   * every running node reports not having it.
   */
  whyLost(container: Container): string | undefined {
    const { inventories, store } = this.#options;
    const digest = imageDigestOf(container) ?? "";
    const isLocal = inventories.provenance(digest)?.isLocal === true && this.isUnpublished(container);
    if (!isLocal && container.files === undefined) return undefined;
    const nodes = [...store.view().nodes.all()];
    if (nodes.some((node) => !isDown(node) && inventories.has(node.id, digest) !== false)) return undefined;
    const holders = nodes.filter(({ id }) => inventories.has(id, digest) === true);
    return holders.length === 0 ? "no running node has it" : onlyOn(holders);
  }
}

function onlyOn(nodes: readonly NormalizedNode[]): string {
  const names = nodes.map(nodeName).sort();
  const list = shortList(names, NAMES_MAX);
  return names.length === 1 ? `only ${list} has it, and ${list} is down` : `only ${list} have it, and they are down`;
}
