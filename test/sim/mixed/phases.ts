// Counts the leader changes that each phase of each operation meets. Most phases are too short to meet one by chance, so
// the leader is also killed when they begin.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Feature, World } from "./feature.ts";

/** The probability of a kill when a phase begins that has not met a leader change in this run. */
const KILL_RATE = 0.35;
const RESTART_MAX_MS = 1_000;

interface Phase {
  readonly name: string;
  readonly isIn: (view: ReadTx) => boolean;
  readonly killRate: number;
  isActive: boolean;
  leaderChanges: number;
}

export class PhaseTracker {
  readonly #world: World;
  readonly #random: Random;
  readonly #phases: readonly Phase[];
  #elections = 0;

  constructor(world: World, features: readonly Feature[]) {
    this.#world = world;
    this.#random = world.fork();
    this.#phases = features.flatMap(({ isRare, phases = {} }) =>
      Object.entries(phases).map(([name, isIn]) => ({
        name,
        isIn,
        killRate: isRare === true ? 1 : KILL_RATE,
        isActive: false,
        leaderChanges: 0,
      })),
    );
  }

  situations(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#phases.map((each) => [`leader changes in ${each.name}`, each.leaderChanges]));
  }

  look(view: ReadTx): void {
    const { elections, isFaulty, scheduler } = this.#world;
    const isNewLeader = elections() > this.#elections;
    this.#elections = elections();
    for (const phase of this.#phases) {
      const wasActive = phase.isActive;
      phase.isActive = phase.isIn(view);
      if (!phase.isActive) continue;
      if (wasActive && isNewLeader) phase.leaderChanges += 1;
      if (!wasActive && phase.leaderChanges === 0 && isFaulty() && this.#random.float() < phase.killRate)
        scheduler.after(0, () => this.#killLeader(phase));
    }
  }

  #killLeader({ name }: Phase): void {
    const { machines, scheduler, trace } = this.#world;
    for (const machine of machines) {
      if (machine.running?.leads === undefined) continue;
      trace(`the leader is lost in ${name}`);
      // A loss of power also discards the next step, which the leader may already have written.
      machine.kill("lose");
      scheduler.after(this.#random.float() * RESTART_MAX_MS, () => machine.boot());
    }
  }
}
