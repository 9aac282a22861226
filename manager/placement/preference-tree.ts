// Chooses nodes using SwarmKit's tree of placement preferences. The first preference groups all nodes, the second
// subdivides each group, and so on. Nodes without the label form their own group. Each task descends into the group
// with the fewest tasks of the service that still has a suitable node, and the strategy orders the nodes of a leaf.
// Binpack without preferences has a single leaf. Nodes with a nearly full disk are used only as a last resort.

import type { PlacementPreference } from "../../proto/gen/specs.ts";
import { Placement_Strategy } from "../../proto/gen/specs.ts";
import { type NodeProperty, parseSpread, nodePropertyValue } from "../../proto/model/service/constraint.ts";
import type { ChooserInput, Chooser } from "./chooser.ts";
import { acceptsAll } from "./filters.ts";
import { Heap } from "./heap.ts";
import type { NodeLoad } from "./node-load.ts";

interface Candidate {
  readonly load: NodeLoad;
  readonly faulty: boolean;
  /** Tasks of the service. */
  tasks: number;
  /** Used only by binpack. */
  utilization: number;
}

/** A group of nodes, with its subgroups or, at a leaf, its nodes. */
interface Branch {
  readonly value: string;
  /** Tasks of the service and of all services, on all nodes of the group, including unsuitable ones. */
  tasks: number;
  allTasks: number;
  readonly parts: Heap<Branch> | undefined;
  readonly nodes: Heap<Candidate>;
}

export class PreferenceTree implements Chooser {
  readonly #choice: ChooserInput;
  #looks = 0;
  #root: Branch;
  /** How nodes with a nearly full disk have been treated so far. */
  #fullDisks: "none seen" | "passed over" | "used" = "none seen";
  /** The groups from the root down to the current node. */
  #path: readonly Branch[] = [];
  #current: Candidate | undefined;

  constructor(choice: ChooserInput) {
    this.#choice = choice;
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
      this.#root = this.#tree();
      return this.next();
    }
    return this.#current?.load;
  }

  taken(): void {
    if (this.#current === undefined) return;
    this.#current.utilization = this.#current.load.utilization;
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
    const { parts, nodes } = branch;
    if (parts === undefined) {
      while (nodes.best !== undefined && !this.#accepts(nodes.best.load)) nodes.drop();
      return nodes.best;
    }
    for (let part = parts.best; part !== undefined; part = parts.best) {
      const depth = path.length;
      const found = this.#find(part, path);
      if (found !== undefined) return found;
      path.length = depth;
      parts.drop();
    }
    return undefined;
  }

  #accepts(load: NodeLoad): boolean {
    if (!acceptsAll(this.#choice.filters, load)) return false;
    if (!load.node.description.diskNearlyFull || this.#fullDisks === "used") return true;
    this.#fullDisks = "passed over";
    return false;
  }

  #tree(): Branch {
    const { request, book, now } = this.#choice;
    const { serviceId } = request.task;
    const isPacked = request.placement.strategy === Placement_Strategy.BINPACK;
    const candidates: Candidate[] = [];
    for (const load of book.all())
      candidates.push({
        load,
        faulty: load.isFaulty(serviceId, now),
        tasks: load.tasksOf(serviceId),
        utilization: isPacked ? load.utilization : 0,
      });
    this.#looks += candidates.length;
    return this.#branch("", candidates, subjectsOf(request.placement.preferences));
  }

  #branch(value: string, candidates: readonly Candidate[], subjects: readonly NodeProperty[]): Branch {
    const tasks = candidates.reduce((sum, each) => sum + each.tasks, 0);
    const allTasks = candidates.reduce((sum, { load }) => sum + load.tasks, 0);
    const [subject, ...deeper] = subjects;
    if (subject === undefined)
      return { value, tasks, allTasks, parts: undefined, nodes: new Heap(candidates, this.#order()) };
    const groups = new Map<string, Candidate[]>();
    for (const candidate of candidates) {
      const key = nodePropertyValue(candidate.load.node, subject);
      const group = groups.get(key);
      if (group === undefined) groups.set(key, [candidate]);
      else group.push(candidate);
    }
    const parts = [...groups].map(([key, group]) => this.#branch(key, group, deeper));
    return { value, tasks, allTasks, parts: new Heap(parts, hasFewer), nodes: new Heap<Candidate>([], this.#order()) };
  }

  #order(): (pair: { readonly a: Candidate; readonly b: Candidate }) => boolean {
    return this.#choice.request.placement.strategy === Placement_Strategy.BINPACK ? isFuller : isEmptier;
  }
}

function subjectsOf(preferences: readonly PlacementPreference[]): readonly NodeProperty[] {
  return preferences.flatMap(({ spread }) => parseSpread(spread) ?? []);
}

function hasFewer({ a, b }: { readonly a: Branch; readonly b: Branch }): boolean {
  if (a.tasks !== b.tasks) return a.tasks < b.tasks;
  return a.allTasks === b.allTasks ? a.value < b.value : a.allTasks < b.allTasks;
}

function isEmptier({ a, b }: { readonly a: Candidate; readonly b: Candidate }): boolean {
  if (a.faulty !== b.faulty) return b.faulty;
  if (a.tasks !== b.tasks) return a.tasks < b.tasks;
  return a.load.tasks === b.load.tasks ? a.load.node.id < b.load.node.id : a.load.tasks < b.load.tasks;
}

/** Prefers nodes that already have tasks, then the fuller node, then the one with fewer free resources. */
function isFuller({ a, b }: { readonly a: Candidate; readonly b: Candidate }): boolean {
  if (a.faulty !== b.faulty) return b.faulty;
  const empty = Number(a.load.tasks === 0) - Number(b.load.tasks === 0);
  if (empty !== 0) return empty < 0;
  if (a.utilization !== b.utilization) return a.utilization > b.utilization;
  if (a.load.tasks !== b.load.tasks) return a.load.tasks > b.load.tasks;
  const free = a.load.memory.free - b.load.memory.free || a.load.cpus.free - b.load.cpus.free;
  return free === 0 ? a.load.node.id < b.load.node.id : free < 0;
}
