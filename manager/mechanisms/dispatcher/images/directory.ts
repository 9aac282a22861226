// Tracks, in the leader's memory, which nodes have or are fetching each image, as agents report it. It picks sources so
// that many nodes fetching the same image form a tree.

type Holding =
  | { readonly kind: "whole" }
  /**
   * A node with a lower `order` started earlier and has more data. `from` is its first source, or undefined for the
   * registry.
   */
  | { readonly kind: "fetching"; readonly order: number; readonly from: string | undefined };

export interface ImageReport {
  /** Whether this report replaces all earlier ones. */
  readonly complete: boolean;
  readonly has: readonly string[];
  readonly fetching: readonly string[];
  readonly gone: readonly string[];
}

export interface SourceQuery {
  readonly digest: string;
  /** Nodes that failed to serve the image. */
  readonly failed: readonly string[];
  /** Rates a node as a source. "far" means that it may have different parts of the image than the requester needs. */
  readonly reach: (nodeId: string) => "near" | "far" | "never";
}

/** Number of nodes that fetch an image from one source, as long as other sources have capacity. */
export const CHILDREN_MAX = 3;
const SOURCES_MAX = 8;
/**
 * After this many consecutive failed fetches, nodes stop waiting for each other and each gets the registry's error
 * itself.
 */
const FAILURES_MAX = 3;
export const IMAGES_PER_NODE_MAX = 1_000;

interface Image {
  /** By node id. */
  readonly holders: Map<string, Holding>;
  /** Number of failed fetches since a node last had the complete image. */
  failures: number;
}

interface Candidate {
  readonly nodeId: string;
  readonly isFull: boolean;
  readonly isFar: boolean;
  /** Sort key. Negative for a node with the complete image, and lower for a less loaded one. */
  readonly turn: number;
}

export class ImageDirectory {
  /** By digest. Holds only images that some node has or is fetching. */
  readonly #images = new Map<string, Image>();
  readonly #ofNode = new Map<string, Set<string>>();
  /** A node is never pointed to one that started later, so two nodes cannot wait for each other. */
  #last = 0;
  #first = 0;

  report(nodeId: string, { complete, fetching, gone, has }: ImageReport): void {
    const before = new Map(
      [...(this.#ofNode.get(nodeId) ?? [])].map((digest) => [digest, this.#images.get(digest)?.holders.get(nodeId)]),
    );
    if (complete) this.forget(nodeId);
    for (const digest of gone) {
      const image = this.#images.get(digest);
      if (image?.holders.get(nodeId)?.kind === "fetching") image.failures += 1;
      this.#drop(nodeId, digest);
    }
    for (const digest of has) this.#put(nodeId, digest, { kind: "whole" });
    for (const digest of fetching) {
      const known = before.get(digest);
      const from = known?.kind === "fetching" ? known.from : undefined;
      this.#put(nodeId, digest, { kind: "fetching", order: this.#orderAfter(known), from });
    }
  }

  /** Returns the sources for an image, best first, and records that the node is now fetching it. */
  find(nodeId: string, { digest, failed, reach }: SourceQuery): readonly string[] {
    const { failures, holders } = this.#images.get(digest) ?? { failures: 0, holders: new Map<string, Holding>() };
    const own = holders.get(nodeId);
    const order = this.#orderAfter(own);
    const loads = new Map<string, number>();
    for (const [id, holding] of holders)
      if (id !== nodeId && holding.kind === "fetching" && holding.from !== undefined)
        loads.set(holding.from, (loads.get(holding.from) ?? 0) + 1);
    const candidates: Candidate[] = [];
    for (const [id, holding] of holders) {
      if (id === nodeId || failed.includes(id)) continue;
      if (holding.kind === "fetching" && (holding.order > order || failures >= FAILURES_MAX)) continue;
      const distance = reach(id);
      if (distance === "never" || (distance === "far" && holding.kind === "fetching")) continue;
      const load = loads.get(id) ?? 0;
      const turn = holding.kind === "whole" ? load - Number.MAX_SAFE_INTEGER : holding.order;
      candidates.push({ nodeId: id, isFull: load >= CHILDREN_MAX, isFar: distance === "far", turn });
    }
    candidates.sort(
      (a, b) => Number(a.isFar) - Number(b.isFar) || Number(a.isFull) - Number(b.isFull) || a.turn - b.turn,
    );
    const sources = candidates.slice(0, SOURCES_MAX).map((each) => each.nodeId);
    this.#put(nodeId, digest, { kind: "fetching", order, from: sources[0] });
    return sources;
  }

  /** Returns the ids of the nodes that have the complete image, or of those that are fetching it. */
  nodesWith(digest: string, kind: Holding["kind"]): readonly string[] {
    const holders = this.#images.get(digest)?.holders ?? [];
    return [...holders].flatMap(([nodeId, holding]) => (holding.kind === kind ? [nodeId] : []));
  }

  forget(nodeId: string): void {
    for (const digest of [...(this.#ofNode.get(nodeId) ?? [])]) this.#drop(nodeId, digest);
  }

  #orderAfter(own: Holding | undefined): number {
    if (own === undefined) return (this.#last += 1);
    // The node had the complete image and lost it, so any of the others may be fetching from it. It goes first in the
    // order, so that it never waits for one of them.
    return own.kind === "whole" ? (this.#first -= 1) : own.order;
  }

  #put(nodeId: string, digest: string, holding: Holding): void {
    const digests = this.#ofNode.get(nodeId) ?? new Set();
    if (!digests.has(digest) && digests.size >= IMAGES_PER_NODE_MAX) return;
    this.#ofNode.set(nodeId, digests.add(digest));
    const image = this.#images.get(digest) ?? { holders: new Map<string, Holding>(), failures: 0 };
    image.holders.set(nodeId, holding);
    if (holding.kind === "whole") image.failures = 0;
    this.#images.set(digest, image);
  }

  #drop(nodeId: string, digest: string): void {
    const digests = this.#ofNode.get(nodeId);
    digests?.delete(digest);
    if (digests?.size === 0) this.#ofNode.delete(nodeId);
    const holders = this.#images.get(digest)?.holders;
    holders?.delete(nodeId);
    if (holders?.size === 0) this.#images.delete(digest);
  }
}
