// Simulates membership changes. Users promote and demote nodes, the leader's real role manager carries that out, and
// new, removed or wiped machines join through the leader's real membership service.

import type { RaftId } from "raft-ts";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { Node } from "../../proto/gen/objects.ts";
import { NodeRole, NodeSpec, NodeSpec_Availability } from "../../proto/gen/specs.ts";
import { THIS_RELEASE } from "../../proto/model/levels.ts";
import { normalizeNode } from "../../proto/model/objects.ts";
import type { Store } from "../../manager/persistence/store/store.ts";
import type { Machine, Running } from "./machine.ts";

export interface AdminOptions {
  readonly machines: readonly Machine[];
  readonly random: Random;
  readonly clusterId: string;
  /** Follows the stored roles instead of setting them. */
  readonly storesRoles: boolean;
  readonly trace: (line: string) => void;
  /** Fires after about `ms`. Returns a function that cancels it. */
  readonly after: (ms: number, action: () => void) => () => void;
}

/** How long a user waits for a reply. */
const REPLY_TIMEOUT_MS = 15_000;
const LOOK_EVERY_MS = 300;

/** Creates a node for each machine, the first as a manager. Throws the store's errors. */
export async function createMachines(store: Store, machines: readonly Machine[]): Promise<void> {
  await store.update((tx) => {
    for (const [place, { name }] of machines.entries()) {
      const role = place === 0 ? NodeRole.MANAGER : NodeRole.WORKER;
      const spec = { ...NodeSpec.create(), availability: NodeSpec_Availability.DRAIN, role };
      tx.nodes.create(normalizeNode(Node.create({ id: name, spec, role })));
    }
  });
}

export class Admin {
  /** These machines do not join. */
  readonly poweredOff: Set<Machine> = new Set();
  readonly #options: AdminOptions;
  /** Machines that should be members. The others have left or are leaving. */
  readonly #wanted = new Set<Machine>();
  /** Ids that are or were members. */
  readonly #joined = new Set<RaftId>();
  /** Ids of former members. */
  readonly #removed = new Set<RaftId>();
  #isBusy = false;

  constructor(options: AdminOptions) {
    this.#options = options;
  }

  /** The machines that should be in the group. */
  get wanted(): ReadonlySet<Machine> {
    return this.#wanted;
  }

  isRemoved(raftId: RaftId): boolean {
    return this.#removed.has(raftId);
  }

  want(machine: Machine): void {
    this.#wanted.add(machine);
  }

  /** Erases every machine, and has one of them create a new group with this state. */
  restore(machine: Machine, draft: Store): void {
    for (const each of this.#options.machines) each.wipe();
    this.#wanted.clear();
    this.want(machine);
    machine.restore(draft);
  }

  /** Does nothing if the group cannot spare the machine. */
  unwant(machine: Machine): void {
    if (this.#wanted.size <= 1 || !this.isEnoughWithout(machine)) return;
    this.#options.trace(`${machine.name} is to leave`);
    this.#wanted.delete(machine);
  }

  /** Whether the remaining disks still form a majority without this one, since a wiped disk never comes back. */
  isEnoughWithout(machine: Machine, voterCount = 0): boolean {
    const voters =
      this.leader()
        ?.log.members()
        .filter((member) => !member.isLearner) ?? [];
    const others = [...this.wanted].filter((each) => each !== machine);
    const staying = voters.filter((voter) => others.some((each) => each.name === voter.nodeId));
    const whole = staying.filter(
      (voter) => voter.reachable && others.some((each) => each.isUp && each.raftId === voter.raftId),
    );
    const isWanted = this.wanted.has(machine) && voters.some((voter) => voter.nodeId === machine.name);
    const least = voterCount > 0 ? Math.max(voterCount, staying.length + (isWanted ? 1 : 0)) : staying.length;
    return whole.length > 0 && whole.length * 2 > least;
  }

  /** Reconciles the membership periodically until the simulation ends. */
  start(): void {
    this.#options.after(LOOK_EVERY_MS, () => {
      this.start();
      const leader = this.leader();
      if (this.#isBusy || leader === undefined) return;
      this.#isBusy = true;
      const abort = new AbortController();
      const done = (): void => {
        cancel();
        this.#isBusy = false;
      };
      const cancel = this.#options.after(REPLY_TIMEOUT_MS, () => {
        abort.abort(new SwarmError("Cancelled", "nobody waits any more"));
        done();
      });
      void leader.process
        .ask(() => this.#step(leader, abort.signal))
        .catch((error: unknown) => {
          if (!(error instanceof SwarmError)) throw error;
          this.#options.trace(`admin: ${errorText(error)}`);
        })
        .finally(done);
    });
  }

  /** Returns the manager that claims leadership in the highest term. */
  leader(): Running | undefined {
    let leader: Running | undefined;
    for (const { running } of this.#options.machines)
      if ((running?.leads ?? 0) > (leader?.leads ?? 0)) leader = running;
    return leader;
  }

  /** Fixes, or starts to fix, the first difference from the desired membership. */
  async #step(leader: Running, signal: AbortSignal): Promise<void> {
    const { machines, trace } = this.#options;
    // Do not act on a stale leader's state.
    await leader.log.readBarrier(signal);
    const members = leader.log.members();
    for (const { raftId } of members) this.#joined.add(raftId);
    for (const raftId of this.#joined)
      if (!members.some((member) => member.raftId === raftId)) this.#removed.add(raftId);
    for (const machine of machines) {
      const node = leader.store.view().nodes.get(machine.name);
      if (this.#options.storesRoles) this.#wanted[node?.spec.role === NodeRole.MANAGER ? "add" : "delete"](machine);
      const role = this.#wanted.has(machine) ? NodeRole.MANAGER : NodeRole.WORKER;
      if (node === undefined || this.poweredOff.has(machine)) continue;
      if (node.spec.role !== role) {
        trace(`admin: ${machine.name} is to be a ${role === NodeRole.MANAGER ? "manager" : "worker"}`);
        await leader.store.update((tx) => {
          const found = tx.nodes.get(machine.name);
          if (found !== undefined) tx.nodes.update({ ...found, spec: { ...found.spec, role } });
        });
        return;
      }
      const isMember = members.some((member) => member.raftId === machine.raftId);
      if (role !== NodeRole.MANAGER || node.role !== NodeRole.MANAGER || isMember) continue;
      await this.#join({ machine, leader }, signal);
      return;
    }
  }

  async #join(
    { machine, leader }: { readonly machine: Machine; readonly leader: Running },
    signal: AbortSignal,
  ): Promise<void> {
    const { clusterId, trace } = this.#options;
    const { name, addr } = machine;
    // Data from an earlier membership is useless.
    machine.wipe();
    const caller = { kind: "node", nodeId: name, role: "manager", clusterId, addr } as const;
    const joined = await leader.leading?.membership.join(
      { addr, raftId: 0, program: THIS_RELEASE },
      { caller, signal },
    );
    if (joined === undefined || machine.isUp || this.poweredOff.has(machine)) return;
    trace(`admin: ${name} joins as ${joined.raftId}`);
    this.#joined.add(joined.raftId);
    machine.raftId = joined.raftId;
    machine.boot();
  }
}
