// A scenario of overlapping random faults and commands, most of them aimed at the home or its standby.

import type { Random } from "../../../proto/base/random.ts";
import { UpdateServiceRequest } from "../../../proto/gen/control.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { WORKERS } from "../initial-objects.ts";
import { pick } from "../updates/specs.ts";
import type { Director } from "./director.ts";
import type { Host } from "./host.ts";
import { MANAGERS } from "./links.ts";
import { backUp } from "./state-restore.ts";
import { SERVICE, type Settings, VOLUME as name, serviceSpec } from "./world.ts";

const ROUNDS = 4;

type Fault = (host: Host) => unknown;

export async function randomFaults(director: Director): Promise<void> {
  const { failovers, fork, trace } = director.world;
  const random = fork();
  for (let round = 0; round < ROUNDS; round += 1) {
    const outages = Object.entries(outagesOf(director, random));
    const all = [...outages, ...Object.entries({ ...commandsOf(director, random), ...relapsesOf(director) })];
    const { armedStandbyId, homeId } = failovers;
    for (let step = 0, steps = random.int(2, 8); step < steps; step += 1) {
      const [what, fault] = pick(random, step === 0 ? outages : all);
      const id = pick(random, step === 0 ? [homeId] : [homeId, armedStandbyId, pick(random, WORKERS)]);
      trace(`${what} (${id})`);
      await fault(director.host(id));
      const { epoch } = failovers;
      // The next fault comes early if a failover or a move has just been decided.
      await director.wait(random.float() * 60_000, () => failovers.epoch > epoch);
      await director.wait(random.float() ** 3 * 5_000);
    }
    director.heal();
    await director.wait(15_000);
    update(director, { maxLossSeconds: pick(random, [15, 50, 120]), replicas: random.int(2, 4) });
    await director.wait(5_000);
    await director.isProtected();
    failovers.isExcused = false;
  }
}

function outagesOf(director: Director, random: Random): Readonly<Record<string, Fault>> {
  const { links } = director.world;
  return {
    "cut the power": (host) => host.powerOff(),
    isolate: (host) => director.isolate(host),
    "cut the requests": ({ id }) => links.set([id, MANAGERS], "cut"),
    "cut the responses": ({ id }) => links.set([MANAGERS, id], "cut"),
    "disturb the links": ({ id }) => {
      for (const other of [MANAGERS, ...WORKERS])
        links.set(
          random.float() < 0.5 ? [id, other] : [other, id],
          pick(random, ["cut", "unreliable", 4_000] as const),
        );
    },
    pause: ({ daemon }) => daemon?.process.pause(),
    "kill the keeper": ({ keeper }) => keeper.kill(),
    "relay the renewals": ({ keeper }) => (keeper.route = keeper.route === "direct" ? "relayed" : "direct"),
    "slow the disk": (host) => (host.diskMs = random.int(1_000, 70_000)),
  };
}

function commandsOf(director: Director, random: Random): Readonly<Record<string, Fault>> {
  const { admin, machines } = director.world;
  return {
    heal: () => director.heal(),
    "restart the daemon": (host) => host.restart("daemon"),
    reboot: (host) => host.restart("host"),
    "stop the daemon": (host) => director.stop(host, "daemon"),
    "shut down": (host) => director.stop(host, "host"),
    "pause the leader": () => admin().leader()?.process.pause(),
    "kill a manager": () => pick(random, machines).kill("lose"),
    update: () => update(director, { maxLossSeconds: pick(random, [0, 50, 120]), replicas: random.int(2, 4) }),
    move: ({ id }) =>
      director.send((control) => control.moveVolume({ name, nodeRef: id, fromRef: "", dryRun: false }, LOCAL)),
    "fail over": () =>
      director.send((control) => control.failoverVolume({ name, nodeRef: "", force: true, dryRun: false }, LOCAL)),
    cancel: () => director.send((control) => control.cancelVolumeOperation({ kind: "failover", volume: name }, LOCAL)),
  };
}

/** These bring back the state at the time of the call. */
function relapsesOf({ world }: Director): Readonly<Record<string, Fault>> {
  const { failovers, workers } = world;
  const { epoch } = failovers;
  const oldJobs = new Map([...workers].map(([id, { session }]) => [id, session.rememberJobs()]));
  const restore = backUp(world);
  return {
    "send old jobs": ({ id }) => oldJobs.get(id)?.(),
    // A state that lacks a change of home promises nothing while nodes are unreachable.
    "restore the state": () => failovers.epoch === epoch && restore?.(),
  };
}

function update(director: Director, settings: Settings): void {
  const [service] = director.world.admin().leader()?.store.view().services.all() ?? [];
  const [version, isGroup] = [service?.meta.version ?? 0, service?.spec.task.container.mounts.length === 2];
  const request = {
    ...UpdateServiceRequest.create({ id: SERVICE, version }),
    spec: serviceSpec({ ...settings, isGroup }),
  };
  director.send((control) =>
    control.updateService(request, LOCAL).then(() => (director.world.failovers.situations["service updates"] += 1)),
  );
}
