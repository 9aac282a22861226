// Moves volumes and cancels moves. Afterwards each volume must have one usable copy.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { isEpochJob } from "../../../manager/mechanisms/volumes/epochs/jobs.ts";
import { VolumeMove_Phase as Phase } from "../../../proto/gen/volume-moves.ts";
import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import { hasFailed } from "../../../proto/model/volume/jobs.ts";
import { isMoveActive } from "../../../proto/model/volume/move.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { WORKERS } from "../initial-objects.ts";
import { pick } from "../updates/specs.ts";
import type { Command, Feature, World } from "./feature.ts";
import { VOLUMES } from "./stack.ts";

const { ACTIVE, SEALED } = VolumeDisk_State;

export function moves({ fail, fork, nodes, trace, writes }: World): Feature {
  const random = fork();
  const phases = new Map<string, Phase>();
  const move: Command = async ({ control, store }) => {
    const name = pick(random, VOLUMES.slice(0, 2));
    const isMoving = store
      .view()
      .volumeMoves.all()
      .some((each) => isMoveActive(each) && each.volumes.includes(name));
    if (isMoving && random.float() < 0.5) {
      trace(`cancel the move of ${name}`);
      await control.cancelVolumeMove({ name, fromRef: "" }, LOCAL);
    } else await control.moveVolume({ name, nodeRef: pick(random, WORKERS), fromRef: "", dryRun: false }, LOCAL);
  };
  const leftover = (name: string): string | undefined => {
    const states = [...nodes.values()].flatMap(
      ({ copies }) => copies.reports().find((each) => each.name === name)?.disk?.state ?? [],
    );
    const active = states.filter((state) => state === ACTIVE).length;
    if (states.includes(SEALED)) return `a copy of volume ${name} stays sealed`;
    return active === 1 ? undefined : `volume ${name} has ${active} active copies`;
  };
  const isIn = (phase: Phase) => (view: ReadTx) => view.volumeMoves.all().some((each) => each.phase === phase);
  return {
    commands: [move],
    look: (view) => {
      writes.look(view);
      for (const { error, id, phase, targetNodeId, volumes } of view.volumeMoves.all()) {
        if (phases.get(id) === phase) continue;
        phases.set(id, phase);
        trace(`move ${id} of ${volumes.join()} to ${targetNodeId} enters phase ${phase} ${error}`);
        if (phase === Phase.FAILED && error === "") fail(`move ${id} fails without a reason`);
      }
    },
    isRetrying: (view) => view.volumeJobs.all().some((job) => isEpochJob(job) && hasFailed(job)),
    restProblem: (view) => {
      const active = view.volumeMoves.all().find(isMoveActive);
      if (active !== undefined) return `a move does not end: ${JSON.stringify(active)}`;
      const [nodeId] = [...nodes].find(([, { copies }]) => copies.disk.staged.size > 0) ?? [];
      return nodeId === undefined ? VOLUMES.map(leftover).find(Boolean) : `a staged copy is left on ${nodeId}`;
    },
    situations: () => writes.situations,
    phases: {
      "move: preparing": isIn(Phase.PREPARING),
      "move: copying": isIn(Phase.COPYING),
      "move: stopping": isIn(Phase.STOPPING),
      "move: finishing": isIn(Phase.FINISHING),
      "move: starting": isIn(Phase.STARTING),
      "drain: moving volumes": (view) => view.volumeMoves.all().some((each) => each.drain && isMoveActive(each)),
      "volume: retiring a copy": (view) => view.volumeJobs.all().some(({ work }) => work?.$case === "retire"),
    },
  };
}
