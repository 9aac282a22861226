// Authorizes image transfers between nodes and finds sources for them. A node may fetch the images of its own tasks and
// images that are being sent to it. Agents' reports are held in memory and repeated to each new leader.

import { isIPv6 } from "node:net";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import { commandsOf, seedOf } from "../../../../proto/model/volume/jobs.ts";
import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../../proto/base/sanitize.ts";
import type {
  FindImageRequest,
  FindImageResponse,
  HeldImage,
  ImageSourcesService,
  TellImagesRequest,
} from "../../../../proto/gen/blobs.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { type ServiceImage, imagesOf, seedImageOf } from "../../../../proto/model/image/mounted-images.ts";
import { imageDigestOf } from "../../../../proto/model/image/service-image.ts";
import { isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { Caller } from "../../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../../proto/rpc/methods.ts";
import { natAdvice } from "../../../../proto/model/network/tunnel-use.ts";
import type { Store } from "../../../persistence/store/store.ts";
import { buildStates } from "./builds.ts";
import { IMAGES_PER_NODE_MAX, ImageDirectory } from "./directory.ts";
import { ImageInventories, checkInventory } from "./inventories.ts";
import { ImageLocations } from "./locations.ts";
import { neededAmong } from "../../../persistence/store/image-needs.ts";

const DIGEST = /^sha256:[0-9a-f]{64}$/;
const PORT_MAX = 65_535;
const PROBLEM_LENGTH_MAX = 300;
const FAILED_MAX = 100;

/** The endpoint at which a node serves images to its peers. */
interface ImageEndpoint {
  /** 0 if the node does not serve images. */
  readonly port: number;
  readonly problem: string;
}

export type SharingCall = "builds" | "find" | "findTag" | "mayRead" | "needed" | "tell";

export class ImageSources {
  readonly handlers: Pick<Handlers<ImageSourcesService>, SharingCall>;
  readonly locations: ImageLocations;
  readonly #store: Store;
  readonly #listeners: ((nodeId: string) => void)[] = [];
  readonly #inventories = new ImageInventories();
  readonly #directory = new ImageDirectory();
  /** By node id. */
  readonly #endpoints = new Map<string, ImageEndpoint>();
  /** Reference counts, keyed by "node digest", of images being sent to nodes that have no task for them. */
  readonly #sent = new Map<string, number>();

  constructor({ store }: { readonly store: Store }) {
    this.#store = store;
    this.locations = new ImageLocations({ store, directory: this.#directory, inventories: this.#inventories });
    this.handlers = {
      tell: (request, { caller }) => Promise.try(() => this.#report(this.#node(caller), request)),
      find: (request, { caller }) => Promise.try(() => this.#find(this.#node(caller), request)),
      mayRead: ({ digest, nodeId }, { caller }) =>
        Promise.try(() => {
          this.#node(caller);
          return { allowed: this.#mayHave(nodeId, digest) };
        }),
      findTag: (request, { caller }) =>
        Promise.try(() => ({ found: this.locations.findTag(request, this.#node(caller)) })),
      builds: ({ images }, { caller }) =>
        Promise.try(() => {
          const { id: nodeId } = this.#node(caller);
          checkQuery(images);
          return buildStates(store.view(), this.locations, { images, nodeId });
        }),
      needed: ({ images }, { caller }) =>
        Promise.try(() => {
          const node = this.#node(caller);
          checkQuery(images);
          return { needs: neededAmong(store.view(), images).filter(({ digest }) => !this.#isSpareCopy(node, digest)) };
        }),
    };
  }

  /** Calls the listener after each report of a node's images, until the term ends. */
  subscribe(listener: (nodeId: string) => void): void {
    this.#listeners.push(listener);
  }

  /** Allows the node to fetch the image until the returned function is called. */
  send(nodeId: string, digest: string): () => void {
    const key = `${nodeId} ${digest}`;
    this.#sent.set(key, (this.#sent.get(key) ?? 0) + 1);
    let isOver = false;
    return () => {
      if (isOver) return;
      isOver = true;
      const rest = (this.#sent.get(key) ?? 0) - 1;
      if (rest > 0) this.#sent.set(key, rest);
      else this.#sent.delete(key);
    };
  }

  /** Whether the node has reported that it takes part in image sharing. */
  takesPart(nodeId: string): boolean {
    return this.#endpoints.has(nodeId);
  }

  /** Returns the reasons why nodes cannot serve images, by node id. */
  problems(): ReadonlyMap<string, string> {
    return new Map([...this.#endpoints].flatMap(([id, { problem }]) => (problem === "" ? [] : [[id, problem]])));
  }

  /** Returns the host:port at which the node serves images, or undefined if it has reported none. */
  addressOf({ id, status }: NormalizedNode): string | undefined {
    const port = this.#endpoints.get(id)?.port ?? 0;
    if (port === 0 || status.addr === "") return undefined;
    return isIPv6(status.addr) ? `[${status.addr}]:${port}` : `${status.addr}:${port}`;
  }

  #report({ id, role }: NormalizedNode, request: TellImagesRequest): Record<string, never> {
    const { complete, fetching, gone, has, inventory, port, problem } = request;
    const lists = [fetching, gone, has];
    if (lists.some((list) => list.length > IMAGES_PER_NODE_MAX))
      throw invalid(`a node can report at most ${IMAGES_PER_NODE_MAX} images at a time`);
    lists.flat().forEach(checkDigest);
    if (inventory !== undefined) checkInventory(inventory);
    for (const { digest } of [...(inventory?.images ?? []), ...(inventory?.tags ?? [])]) checkDigest(digest);
    if (port > PORT_MAX) throw invalid(`port ${port} is greater than ${PORT_MAX}`);
    if (complete) this.#forgetRemoved();
    this.#endpoints.set(id, { port, problem: sanitizeLine(problem.slice(0, PROBLEM_LENGTH_MAX)) });
    this.#directory.report(id, { complete, fetching, gone, has });
    if (inventory !== undefined) this.#inventories.replace(id, inventory, { isManager: role === NodeRole.MANAGER });
    else if (complete) this.#inventories.forget(id);
    for (const listener of this.#listeners) listener(id);
    return {};
  }

  #find(asker: NormalizedNode, { digest, failed }: FindImageRequest): FindImageResponse {
    checkDigest(digest);
    if (failed.length > FAILED_MAX) throw invalid(`more than ${FAILED_MAX} nodes failed`);
    if (!this.#mayHave(asker.id, digest))
      throw new SwarmError("PermissionDenied", `no task on node ${asker.id} uses image ${digest}`);
    const { nodes } = this.#store.view();
    const architecture = architectureOf(asker);
    const reach = (nodeId: string): "near" | "far" | "never" => {
      const node = nodes.get(nodeId);
      if (node?.status.state !== NodeStatus_State.READY || this.addressOf(node) === undefined) return "never";
      return architectureOf(node) === architecture ? "near" : "far";
    };
    const found = this.#directory.find(asker.id, { digest, failed, reach });
    return {
      unavailable: found.length === 0 ? this.locations.whyNoSource(digest, asker.id) : "",
      sources: found.flatMap((nodeId) => {
        const node = nodes.get(nodeId);
        const addr = node === undefined ? undefined : this.addressOf(node);
        if (node === undefined || addr === undefined) return [];
        const advice = natAdvice(this.#store.view(), { source: node, target: asker });
        return [{ nodeId, nodeName: nodeName(node), addr, ...(advice === undefined ? {} : { natAdvice: advice }) }];
      }),
    };
  }

  /** Whether these are project files that a worker has no task for, and that a majority of the managers has. */
  #isSpareCopy(node: NormalizedNode, digest: string): boolean {
    const isManager = ({ role }: NormalizedNode): boolean => role === NodeRole.MANAGER;
    if (isManager(node) || this.locations.filesStackOf(digest) === undefined || this.#mayHave(node.id, digest))
      return false;
    const holders = this.locations.readyNodesWith(digest, "whole").filter(isManager);
    return 2 * holders.length > this.#store.view().nodes.all().filter(isManager).length;
  }

  #mayHave(nodeId: string, digest: string): boolean {
    const { nodes, tasks, volumeJobs } = this.#store.view();
    const node = nodes.get(nodeId);
    if (node === undefined) return false;
    if (this.locations.packagesFor(node).some(({ tag }) => tag?.digest === digest)) return true;
    if (this.#sent.has(`${nodeId} ${digest}`)) return true;
    // A deployer who is connected to this manager may use a tag that another manager has.
    const isManager = node.role === NodeRole.MANAGER;
    if (isManager && this.locations.managerTags().some(({ tag }) => tag.digest === digest)) return true;
    const stack = this.locations.filesStackOf(digest);
    const isIt = (image: ServiceImage): boolean =>
      imageDigestOf(image) === digest && (stack === undefined || stack === image.files?.stack);
    const seeds = volumeJobs.byNode(nodeId).flatMap((job) => seedOf(job) ?? []);
    if (seeds.map(seedImageOf).some(isIt)) return true;
    const commands = volumeJobs.byNode(nodeId).flatMap(commandsOf);
    if (commands.some(({ container }) => container !== undefined && isIt(container))) return true;
    return tasks
      .byNode(nodeId)
      .some(
        ({ desiredState, spec, status }) =>
          imagesOf(spec.container).some(isIt) && wantsToRun(desiredState) && !isTerminal(status.state),
      );
  }

  #node(caller: Caller): NormalizedNode {
    if (caller.kind !== "node") throw new SwarmError("PermissionDenied", "only nodes of the cluster can share images");
    const node = this.#store.view().nodes.get(caller.nodeId);
    if (node === undefined)
      throw new SwarmError("PermissionDenied", `node ${caller.nodeId} was removed from the cluster`);
    return node;
  }

  #forgetRemoved(): void {
    const { nodes } = this.#store.view();
    for (const nodeId of [...this.#endpoints.keys()]) {
      if (nodes.get(nodeId) !== undefined) continue;
      this.#endpoints.delete(nodeId);
      this.#directory.forget(nodeId);
      this.#inventories.forget(nodeId);
    }
  }
}

function checkQuery(images: readonly HeldImage[]): void {
  if (images.length > IMAGES_PER_NODE_MAX)
    throw invalid(`a node can query at most ${IMAGES_PER_NODE_MAX} images at a time`);
}

function checkDigest(digest: string): void {
  if (!DIGEST.test(digest)) throw invalid(`invalid digest ${JSON.stringify(digest.slice(0, 100))}`);
}

function architectureOf({ description }: NormalizedNode): string {
  return description.platform?.architecture ?? "";
}
