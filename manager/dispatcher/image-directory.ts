// Which node has which image, and who is fetching it from whom: in the leader's memory only, as agents tell it. It decides where the next
// one gets an image, so that many who want the same form a tree. It knows ids, and neither nodes nor the store.

type Holding =
  | { readonly kind: "whole" }
  /** `order`: who came earlier has more. `from`: the node that it was sent to first; undefined: the registry. */
  | { readonly kind: "fetching"; readonly order: number; readonly from: string | undefined };

export interface Told {
  /** All of it: what was told before is forgotten. */
  readonly complete: boolean;
  readonly has: readonly string[];
  readonly fetching: readonly string[];
  readonly gone: readonly string[];
}

export interface Wish {
  readonly digest: string;
  /** Nodes that could not give it. */
  readonly failed: readonly string[];
  /** Whether a node can be asked: "far" for one that may have other parts of the image than are wanted. */
  readonly reach: (nodeId: string) => "near" | "far" | "never";
}

/** Nodes that are sent to one node for the same image, as long as others have room. */
export const CHILDREN_MAX = 3;
const SOURCES_MAX = 8;
/** After so many who gave up one after the other, nobody waits for who is still trying: each hears for himself what the registry says. */
const FAILURES_MAX = 3;
/** Images of one node that are remembered. */
export const IMAGES_OF_NODE_MAX = 1_000;

interface Image {
  /** By node. */
  readonly holders: Map<string, Holding>;
  /** Nodes that gave up fetching it since one had it whole. */
  failures: number;
}

interface Candidate {
  readonly nodeId: string;
  readonly isFull: boolean;
  readonly isFar: boolean;
  /** Negative for one that has the whole image, less for one that few ask. */
  readonly turn: number;
}

export class ImageDirectory {
  /** By digest; only those that somebody has or fetches. */
  readonly #images = new Map<string, Image>();
  readonly #ofNode = new Map<string, Set<string>>();
  /** Nobody is sent to one who came later, so that no two wait for each other. */
  #last = 0;
  #first = 0;

  tell(nodeId: string, { complete, fetching, gone, has }: Told): void {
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

  /** Who can give the image, best first; empty: nobody. The node counts as fetching it from now on. */
  find(nodeId: string, { digest, failed, reach }: Wish): readonly string[] {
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

  /** Ids of the nodes that can send all of the image, or of those that are fetching it. */
  nodesWith(digest: string, kind: Holding["kind"]): readonly string[] {
    const holders = this.#images.get(digest)?.holders ?? [];
    return [...holders].flatMap(([nodeId, holding]) => (holding.kind === kind ? [nodeId] : []));
  }

  forget(nodeId: string): void {
    for (const digest of [...(this.#ofNode.get(nodeId) ?? [])]) this.#drop(nodeId, digest);
  }

  #orderAfter(own: Holding | undefined): number {
    if (own === undefined) return (this.#last += 1);
    // It had the whole image and lost it: any of the others may have been sent to it.
    return own.kind === "whole" ? (this.#first -= 1) : own.order;
  }

  #put(nodeId: string, digest: string, holding: Holding): void {
    const digests = this.#ofNode.get(nodeId) ?? new Set();
    if (!digests.has(digest) && digests.size >= IMAGES_OF_NODE_MAX) return;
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
