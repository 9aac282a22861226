// Cuts the power of each node that a planned operation involves, in each of its phases. The service must then run again
// without an operator and without that node. A scenario fails if it misses a phase.

import { defined } from "../../../proto/base/assert.ts";
import { VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { isDown } from "../../../proto/model/node.ts";
import { awaitsActivation, epochOf } from "../../../proto/model/volume/epoch.ts";
import { isMoveActive } from "../../../proto/model/volume/move.ts";
import { type Director, FAILOVER_MS, type Scenario } from "./director.ts";
import type { Host } from "./host.ts";
import { OPERATIONS, type Operation, type Roles, cancelMove, viewOf } from "./planned-operations.ts";
import { homeIn } from "./world.ts";

const { COPYING, FINISHING, PREPARING, STARTING, STOPPING } = VolumeMove_Phase;
const PHASE_MS_MAX = 60_000;
/** How long a daemon is away during an upgrade. */
const RESTART_MS = 4_000;

/** Resolves when the operation has just reached the phase. */
type Phase = (director: Director, roles: Roles) => Promise<void>;

const diskOf = ({ jobs }: Host) => jobs.copies.reports()[0]?.disk;

function inMove(phase: VolumeMove_Phase, isThere: (director: Director, roles: Roles) => boolean = () => true): Phase {
  return (director, roles) =>
    director.expect(`the move reaches phase ${phase}`, PHASE_MS_MAX, () => {
      const moves = viewOf(director)?.volumeMoves.bySource(roles.home.id) ?? [];
      return moves.some((move) => move.phase === phase) && isThere(director, roles);
    });
}

function awaitsHome(director: Director): boolean {
  const view = viewOf(director);
  const home = view && homeIn(view);
  return home !== undefined && awaitsActivation(home);
}

const sealed = inMove(FINISHING, (_, { home }) => diskOf(home)?.state === VolumeDisk_State.SEALED);
const committed = inMove(STARTING, awaitsHome);

const MOVE_PHASES: Readonly<Record<string, Phase>> = {
  preparing: inMove(PREPARING),
  copying: inMove(COPYING),
  stopping: inMove(STOPPING),
  finishing: inMove(FINISHING),
  sealed,
  committed,
  // The target has no standby yet.
  activated: inMove(STARTING, (director) => !awaitsHome(director)),
  started: async (director, roles) => {
    await committed(director, roles);
    await director.expect("the target runs the task", PHASE_MS_MAX, () => roles.target.hasWriter);
  },
};

/** Cancels the move in a phase, and waits until the leader has given the source its new epoch. */
function undoing(phase: Phase): Phase {
  return async (director, roles) => {
    await phase(director, roles);
    cancelMove(director);
    await director.expect("the move is undone", PHASE_MS_MAX, () => {
      const view = viewOf(director);
      const home = view && homeIn(view);
      return home?.nodeId === roles.home.id && epochOf(home) > (diskOf(roles.home)?.epoch ?? 0);
    });
  };
}

const UNDO_PHASES: Readonly<Record<string, Phase>> = {
  "unsealing before the commit": undoing(inMove(FINISHING)),
  "unsealing after the commit": undoing(committed),
  unsealed: async (director, roles) => {
    await undoing(inMove(FINISHING))(director, roles);
    await director.expect("the source is unsealed", PHASE_MS_MAX, () => !awaitsHome(director));
  },
};

function restarting(role: keyof Roles, afterMs: number): Phase {
  return async (director, roles) => {
    await director.stop(roles[role], "daemon");
    director.world.scheduler.after(RESTART_MS, () => roles[role].hasPower && roles[role].start());
    await director.wait(afterMs);
  };
}

const UPGRADE_PHASES: Readonly<Record<string, Phase>> = {
  "the home's daemon has stopped": restarting("home", 0),
  "the home's daemon has started": restarting("home", RESTART_MS + 1),
  "the standby's daemon has stopped": restarting("standby", 0),
  "the standby's daemon has started": restarting("standby", RESTART_MS + 1),
};

function scenario(operation: Operation, phases: Readonly<Record<string, Phase>>): Scenario {
  const victims = operation.hasThirdNode ? (["home", "standby", "target"] as const) : (["home", "standby"] as const);
  return {
    play: async (director) => {
      for (const [name, phase] of Object.entries(phases))
        // Once its task has started, only the target matters to the service.
        for (const victim of name === "started" ? (["target"] as const) : victims)
          await playRound(director, { operation, name, phase, victim });
    },
  };
}

interface Round {
  readonly operation: Operation;
  readonly name: string;
  readonly phase: Phase;
  readonly victim: keyof Roles;
}

async function playRound(director: Director, { name, operation, phase, victim }: Round): Promise<void> {
  const { failovers, fork, trace, workers } = director.world;
  await director.isProtected();
  // A move rejects a target whose old copy has yet to be retired.
  await director.expect("old copies are retired", PHASE_MS_MAX, () => {
    return (
      viewOf(director)
        ?.volumes.all()
        .every(({ retirement }) => retirement === undefined) === true
    );
  });
  await director.wait(fork().int(0, 3_000));
  const [home, standby] = [director.host(failovers.homeId), director.host(failovers.armedStandbyId)];
  const third = defined(
    workers.values().find((host) => host !== home && host !== standby),
    "a third worker",
  );
  const roles = { home, standby, target: operation.hasThirdNode ? third : standby };
  trace(`the ${victim} (${roles[victim].id}) will be lost in phase "${name}"`);
  operation.start(director, roles);
  await phase(director, roles);
  const lost = roles[victim];
  lost.powerOff();
  await director.expect(`the service runs without the ${victim}, which was lost in "${name}"`, FAILOVER_MS, () => {
    const view = viewOf(director);
    if (view === undefined || !isDown(view.nodes.get(lost.id)) || view.volumeMoves.all().some(isMoveActive))
      return false;
    const current = director.host(failovers.homeId);
    return current.acceptsWrites && current.daemon?.stopping === undefined;
  });
  await operation.end?.(director, roles);
  director.heal();
  await director.wait(5_000);
}

export const PLANNED: Readonly<Record<string, Scenario>> = {
  ...Object.fromEntries(
    Object.entries(OPERATIONS).map(([name, each]) => [`nodes die during ${name}`, scenario(each, MOVE_PHASES)]),
  ),
  "nodes die while a move to the standby is undone": scenario(OPERATIONS["a move to the standby"], UNDO_PHASES),
  "nodes die while a move to a third node is undone": scenario(OPERATIONS["a move to a third node"], UNDO_PHASES),
  "nodes die during an upgrade": scenario({ start: () => undefined }, UPGRADE_PHASES),
};
