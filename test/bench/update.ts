// Times a rolling update on real daemons, from the start of the command until the manager sees it complete. The peer's
// time was recorded on a similar host.

import { systemClock } from "../../proto/base/clock.ts";
import { UpdateStatus_State } from "../../proto/gen/objects.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { median, ratioOf, rounded } from "./support/statistics.ts";
import type { Bench } from "./main.ts";

const RUNS = 7;
const REPLICAS = 10;
const IMAGES = ["tsswarm/demo:2", "tsswarm/demo:1"];
/** Docker Swarm's time in seconds. */
const PEER = 16.6;
const QUICK = ["--update-parallelism", "2", "--update-monitor", "0s", "--stop-grace-period", "1s"];

export const bench: Bench = async (signal) => {
  const { seconds, monitored } = await BenchLab.with(
    { name: "upd", workers: 2 },
    async (lab) => {
      await lab.timeService({ name: "web", replicas: REPLICAS, flags: QUICK }, signal);
      const found: number[] = [];
      for (let run = 0; run < RUNS; run += 1) found.push(await once(lab, IMAGES[run % 2] ?? "", signal));
      await lab.tsswarm(["service", "update", "-d", "--update-monitor", "5s", "web"], signal);
      return { seconds: found, monitored: await once(lab, IMAGES[RUNS % 2] ?? "", signal) };
    },
    signal,
  );
  const ours = rounded(median(seconds));
  const what = `rolling update of ${REPLICAS} replicas, 2 at a time`;
  const ratio = ratioOf({ ours, peer: PEER });
  return [
    { what, unit: "s", ours, peer: PEER, peer_name: "docker swarm (recorded)", ratio, runs: RUNS },
    { what: "the same with the default monitoring period", unit: "s", ours: rounded(monitored), runs: 1 },
  ];
};

async function once(lab: BenchLab, image: string, signal: AbortSignal): Promise<number> {
  const startedMs = systemClock.monotonicMs();
  const command = lab.tsswarm(["service", "update", "-d", "--image", image, "web"], signal);
  await lab.until((view) => {
    const service = view.service("web");
    const isNew = service?.spec.task.container.image === image;
    return isNew && service.updateStatus?.state === UpdateStatus_State.COMPLETED ? true : undefined;
  });
  const seconds = (systemClock.monotonicMs() - startedMs) / 1_000;
  await command;
  return seconds;
}
