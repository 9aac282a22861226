// Takes workers away, most often the home of the replicated volume, and fails over to its replica.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { whyTooFewManagers } from "../../../manager/mechanisms/volumes/failover/standby.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { epochOf, awaitsPromotion } from "../../../proto/model/volume/epoch.ts";
import { isVolumeReplica } from "../../../proto/model/volume/replica-health.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { Operators } from "../operators.ts";
import type { Feature, World } from "./feature.ts";
import { REPLICATED } from "./stack.ts";

export function failovers({ fail, fork, hosts, trace, writes }: World): Feature {
  const random = fork();
  const operators = new Operators({ random, hosts, trace });
  let homeId: string | undefined;
  const cancelledEpochs = new Set<number>();
  const isPromoting = (view: ReadTx): boolean => view.volumes.byName(REPLICATED).some(awaitsPromotion);
  let hasManagers = false;
  return {
    // These workers never arm a lease, so nothing may fail over by itself. `--failover` covers armed leases.
    configure: (spec) => (hasManagers ? withFailover(spec) : spec),
    disturb: (agents) => {
      const home = agents.filter(({ nodeId }) => nodeId === homeId);
      if (random.float() < 0.1) operators.disturb(agents);
      else if (random.float() < 0.25 && home.length > 0) operators.disturb(home);
    },
    react: async ({ control, store }) => {
      const view = store.view();
      const { nodeId = "" } = homeOf(view) ?? {};
      homeId = hasReplica(view) ? nodeId : undefined;
      if (isPromoting(view) && random.float() < 0.15) {
        trace("cancel the failover");
        const epochs = view.volumes.byName(REPLICATED).filter(awaitsPromotion).map(epochOf);
        await control.cancelVolumeOperation({ kind: "failover", volume: REPLICATED }, LOCAL);
        for (const epoch of epochs) cancelledEpochs.add(epoch);
      } else if (random.float() < (view.nodes.get(nodeId)?.status.state === NodeStatus_State.DOWN ? 0.7 : 0.05)) {
        const force = random.float() < 0.7;
        trace(`fail over${force ? " with --force" : ""}`);
        writes.failovers += 1;
        await control
          .failoverVolume({ name: REPLICATED, nodeRef: "", force, dryRun: false }, LOCAL)
          .catch((error: unknown) => {
            if (isSwarmError(error, "FailedPrecondition", "NotFound")) writes.failovers -= 1;
            throw error;
          });
        const writer = hosts.usersOf(REPLICATED).find((task) => task.nodeId === nodeId);
        if (!force && writer !== undefined) fail(`a failover needs no --force although task ${writer.id} still writes`);
      }
    },
    restored: () => cancelledEpochs.clear(),
    look: (view) => {
      hasManagers = whyTooFewManagers(view) === undefined;
      const home = homeOf(view);
      if (home !== undefined && cancelledEpochs.has(epochOf(home))) fail("a cancelled failover takes effect");
    },
    restProblem: (view) => (hasReplica(view) ? undefined : `volume ${REPLICATED} has no current replica`),
    isRare: true,
    phases: {
      "replica: first transfer": (view) =>
        !hasReplica(view) && view.volumeJobs.all().some(({ work }) => work?.$case === "replicate"),
      "replica: following": hasReplica,
      "failover: promoting": isPromoting,
    },
  };
}

function withFailover(spec: NormalizedServiceSpec): NormalizedServiceSpec {
  const mounts = spec.task.container.mounts.map((mount) =>
    mount.source === REPLICATED
      ? { ...mount, volumeOptions: { ...mount.volumeOptions, "failover-max-loss": "3m" } }
      : mount,
  );
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, mounts } } };
}

function homeOf(view: ReadTx): NormalizedVolumeCopy | undefined {
  return view.volumes.byName(REPLICATED).find((copy) => copy.homeOf.length > 0);
}

function hasReplica(view: ReadTx): boolean {
  const home = homeOf(view);
  return view.volumes
    .byName(REPLICATED)
    .some((copy) => isVolumeReplica(copy) && copy.disk?.epoch === home?.disk?.epoch);
}
