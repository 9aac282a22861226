// Chooses nodes using SwarmKit's tree of placement preferences. The first preference groups all nodes, the second
// subdivides each group, and so on. Nodes without the label form their own group. Each task descends into the group
// with the fewest tasks of the service that still has a suitable node, and the strategy orders the nodes of a leaf.
// Binpack without preferences has a single leaf. Nodes with a nearly full disk are used only as a last resort.

import { Placement_Strategy } from "../../../proto/gen/specs.ts";
import type { ChooserInput, Chooser } from "./chooser.ts";
import { acceptsAll } from "./filters.ts";
import { Heap } from "./heap.ts";
import type { NodeLoad } from "./node-load.ts";
import { type NodeGroup, type NodeRanking, type Rank, rankOf } from "./node-ranking.ts";

interface Candidate {
  rank: Rank;
  readonly faulty: boolean;
  /** Tasks of the service. */
  tasks: number;
}

/** A group of nodes, with its subgroups or, at a leaf, its nodes. */
interface Branch {
  readonly value: string;
  /** Tasks of the service and of all services, on all nodes of the group, including unsuitable ones. */
  tasks: number;
  allTasks: number;
  readonly parts: Heap<Branch> | undefined;
  /** The nodes that have the service, whose order therefore differs from the ranking. */
  readonly nodes: Heap<Candidate>;
  /** The eligible nodes, of which the first `visited` were rejected or added to `nodes`. */
  readonly ranks: readonly Rank[];
  visited: number;
}

export class PreferenceTree implements Chooser {
  readonly #choice: ChooserInput;
  #looks = 0;
  #ranking: NodeRanking;
  #root: Branch;
  /** How nodes with a nearly full disk have been treated so far. */
  #fullDisks: "none seen" | "passed over" | "used" = "none seen";
  /** The groups from the root down to the current node. */
  #path: readonly Branch[] = [];
  #current: Candidate | undefined;

  constructor(choice: ChooserInput) {
    this.#choice = choice;
    this.#ranking = choice.book.ranking(choice.request.placement, choice.filters);
    this.#root = this.#tree();
  }

  get looks(): number {
    return this.#looks;
  }

  next(): NodeLoad | undefined {
    if (this.#current === undefined) {
      const path: Branch[] = [];
      this.#current = this.#find(this.#root, path);
      this.#path = path;
    }
    if (this.#current === undefined && this.#fullDisks === "passed over") {
      this.#fullDisks = "used";
      this.#ranking = this.#choice.book.ranking(this.#choice.request.placement, this.#choice.filters);
      this.#root = this.#tree();
      return this.next();
    }
    return this.#current?.rank.load;
  }

  taken(): void {
    if (this.#current === undefined) return;
    this.#current.rank = rankOf(this.#current.rank.load);
    this.#current.tasks += 1;
    for (const branch of this.#path) {
      branch.tasks += 1;
      branch.allTasks += 1;
    }
    for (const { parts, nodes } of this.#path) {
      if (parts === undefined) nodes.worsened();
      else parts.worsened();
    }
    this.#current = undefined;
  }

  /** Returns the group's best node, dropping exhausted groups and nodes on the way. */
  #find(branch: Branch, path: Branch[]): Candidate | undefined {
    path.push(branch);
    const { parts } = branch;
    if (parts === undefined) return this.#findInLeaf(branch);
    for (let part = parts.best; part !== undefined; part = parts.best) {
      const depth = path.length;
      const found = this.#find(part, path);
      if (found !== undefined) return found;
      path.length = depth;
      parts.drop();
    }
    return undefined;
  }

  /** Merges the nodes that have the service with the ranked ones that do not. */
  #findInLeaf(leaf: Branch): Candidate | undefined {
    const { nodes, ranks } = leaf;
    const { serviceId } = this.#choice.request.task;
    for (;;) {
      const { best } = nodes;
      const rank = ranks[leaf.visited];
      const next = rank && { rank, faulty: false, tasks: 0 };
      if (next !== undefined && (best === undefined || this.#isBetter({ a: next, b: best }))) {
        leaf.visited += 1;
        if (!this.#accepts(next.rank.load) || next.rank.load.hasService(serviceId)) continue;
        nodes.addBest(next);
        return next;
      }
      if (best === undefined || this.#accepts(best.rank.load)) return best;
      nodes.drop();
    }
  }

  #accepts(load: NodeLoad): boolean {
    this.#looks += 1;
    if (!acceptsAll(this.#choice.filters, load)) return false;
    if (!load.node.description.diskNearlyFull || this.#fullDisks === "used") return true;
    this.#fullDisks = "passed over";
    return false;
  }

  #tree(): Branch {
    const { request, book, now } = this.#choice;
    const { serviceId } = request.task;
    const byGroup = new Map<NodeGroup, Candidate[]>();
    for (const load of book.withService(serviceId)) {
      this.#looks += 1;
      const candidate = { rank: rankOf(load), faulty: load.isFaulty(serviceId, now), tasks: load.tasksOf(serviceId) };
      for (const group of this.#ranking.groupsOf(load)) {
        const candidates = byGroup.get(group);
        if (candidates === undefined) byGroup.set(group, [candidate]);
        else candidates.push(candidate);
      }
    }
    return this.#branch("", this.#ranking.root, byGroup);
  }

  #branch(value: string, group: NodeGroup, byGroup: ReadonlyMap<NodeGroup, readonly Candidate[]>): Branch {
    this.#looks += 1;
    const candidates = byGroup.get(group) ?? [];
    const parts = Array.from(group.subgroups, ([key, subgroup]) => this.#branch(key, subgroup, byGroup));
    const isLeaf = parts.length === 0;
    return {
      value,
      tasks: candidates.reduce((sum, { tasks }) => sum + tasks, 0),
      allTasks: group.tasks,
      parts: isLeaf ? undefined : new Heap(parts, hasFewer),
      nodes: new Heap(isLeaf ? candidates : [], (pair) => this.#isBetter(pair)),
      ranks: group.ranks,
      visited: 0,
    };
  }

  #isBetter({ a, b }: { readonly a: Candidate; readonly b: Candidate }): boolean {
    if (a.faulty !== b.faulty) return b.faulty;
    const isPacked = this.#choice.request.placement.strategy === Placement_Strategy.BINPACK;
    return isPacked || a.tasks === b.tasks ? this.#ranking.compare(a.rank, b.rank) < 0 : a.tasks < b.tasks;
  }
}

function hasFewer({ a, b }: { readonly a: Branch; readonly b: Branch }): boolean {
  if (a.tasks !== b.tasks) return a.tasks < b.tasks;
  return a.allTasks === b.allTasks ? a.value < b.value : a.allTasks < b.allTasks;
}
