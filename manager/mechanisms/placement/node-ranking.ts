// Groups nodes by placement preferences and sorts each leaf by the strategy. The result does not depend on the service,
// so the load book caches it, and placing a service sorts only the nodes that changed since the previous one.

import { assert, defined } from "../../../proto/base/assert.ts";
import { type Placement, Placement_Strategy } from "../../../proto/gen/specs.ts";
import { type NodeProperty, nodePropertyValue, parseSpread } from "../../../proto/model/service/constraint.ts";
import type { Eligibility } from "./eligibility.ts";
import type { NodeLoad } from "./node-load.ts";

/** A node's sort keys, copied because its load changes. */
export interface Rank {
  readonly load: NodeLoad;
  readonly id: string;
  readonly tasks: number;
  readonly utilization: number;
  readonly freeMemoryBytes: number;
  readonly freeNanoCpus: number;
}

export interface NodeGroup {
  /** Tasks of all services on the group's nodes, eligible or not. */
  tasks: number;
  /** By label value. Empty at a leaf. */
  readonly subgroups: Map<string, NodeGroup>;
  /** A leaf's eligible nodes, best first. */
  readonly ranks: Rank[];
}

export class NodeRanking {
  readonly root: NodeGroup = emptyGroup();
  /** Negative if the first node is better. No two nodes are equal. */
  readonly compare: (a: Rank, b: Rank) => number;
  readonly #eligibility: Eligibility;
  readonly #properties: readonly NodeProperty[];
  readonly #ranks = new Map<string, Rank>();

  constructor({ preferences, strategy }: Placement, eligibility: Eligibility, loads: Iterable<NodeLoad>) {
    this.compare = strategy === Placement_Strategy.BINPACK ? fullestFirst : emptiestFirst;
    this.#eligibility = eligibility;
    this.#properties = preferences.flatMap(({ spread }) => parseSpread(spread) ?? []);
    const leaves = new Set<Rank[]>();
    for (const load of loads) {
      const rank = rankOf(load);
      const ranks = this.#record(rank, rank.tasks);
      leaves.add(ranks);
      if (eligibility.includes(load)) ranks.push(rank);
    }
    for (const ranks of leaves) ranks.sort(this.compare);
  }

  /** Whether the node is ranked, in the groups that its labels now select. */
  covers({ node }: NodeLoad): boolean {
    const ranked = this.#ranks.get(node.id)?.load.node;
    if (ranked === undefined) return false;
    return this.#properties.every((each) => nodePropertyValue(ranked, each) === nodePropertyValue(node, each));
  }

  /** Moves a node to its current position. The ranking must cover it. */
  update(load: NodeLoad): void {
    const before = defined(this.#ranks.get(load.node.id), "the node's rank");
    const rank = rankOf(load);
    const ranks = this.#record(rank, load.tasks - before.tasks);
    if (this.#eligibility.includes(before.load)) {
      const [removed] = ranks.splice(this.#position(ranks, before), 1);
      assert(removed === before, "a node is at the position of its rank");
    }
    if (this.#eligibility.includes(load)) ranks.splice(this.#position(ranks, rank), 0, rank);
  }

  /** Returns the node's groups from the root to its leaf, and creates those that are missing. */
  groupsOf({ node }: NodeLoad): readonly NodeGroup[] {
    let group = this.root;
    const groups = [group];
    for (const property of this.#properties) {
      const value = nodePropertyValue(node, property);
      const { subgroups } = group;
      group = subgroups.get(value) ?? emptyGroup();
      subgroups.set(value, group);
      groups.push(group);
    }
    return groups;
  }

  /** Stores the rank and updates the totals of its groups. Returns the nodes of its leaf. */
  #record(rank: Rank, addedTasks: number): Rank[] {
    this.#ranks.set(rank.id, rank);
    const groups = this.groupsOf(rank.load);
    for (const group of groups) group.tasks += addedTasks;
    return (groups.at(-1) ?? this.root).ranks;
  }

  #position(ranks: readonly Rank[], rank: Rank): number {
    let low = 0;
    let high = ranks.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.compare(ranks[middle] as Rank, rank) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export function rankOf(load: NodeLoad): Rank {
  const { cpus, memory, node, tasks, utilization } = load;
  return { load, id: node.id, tasks, utilization, freeMemoryBytes: memory.free, freeNanoCpus: cpus.free };
}

function emptyGroup(): NodeGroup {
  return { tasks: 0, subgroups: new Map(), ranks: [] };
}

function emptiestFirst(a: Rank, b: Rank): number {
  return a.tasks - b.tasks || byId(a, b);
}

/** Prefers nodes that already have tasks, then the fuller node, then the one with fewer free resources. */
function fullestFirst(a: Rank, b: Rank): number {
  return (
    Number(a.tasks === 0) - Number(b.tasks === 0) ||
    b.utilization - a.utilization ||
    b.tasks - a.tasks ||
    a.freeMemoryBytes - b.freeMemoryBytes ||
    a.freeNanoCpus - b.freeNanoCpus ||
    byId(a, b)
  );
}

function byId(a: Rank, b: Rank): number {
  return a.id < b.id ? -1 : Number(a !== b);
}
