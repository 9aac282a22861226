// Times network propagation on real daemons, from when a task starts or stops serving on its own node until the
// published port's rules have changed on all nodes. The kernels report the rule changes.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { systemClock } from "../../proto/base/clock.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { median, rounded } from "./support/statistics.ts";

const NODES = 20;
const RUNS = 15;
/** Lets earlier changes finish propagating. */
const REST_MS = 1_500;

export const bench: Bench = async (signal) => {
  const added: number[] = [];
  await BenchLab.with(
    { name: "chg", workers: NODES - 1 },
    async (lab) => {
      await lab.timeService({ name: "web", replicas: 1, flags: ["--publish", "8080:80"] }, signal);
      const monitors = lab.lab.nodes.map(({ name }) => new Monitor(labNodePaths(lab.lab.name, name).netns));
      try {
        await systemClock.sleep(REST_MS, signal);
        for (let run = 0; run < RUNS; run += 1) {
          for (const monitor of monitors) monitor.forget();
          await lab.tsswarm(["service", "scale", "-d", `web=${run + 2}`], signal);
          const beganMs = await lab.until((view) => newest(view.tasks("web"), run + 2));
          await systemClock.sleep(REST_MS, signal);
          added.push(Math.max(...monitors.map((monitor) => monitor.firstMs)) - beganMs);
        }
      } finally {
        for (const monitor of monitors) await monitor.stop();
      }
    },
    signal,
  );
  return [
    { what: `a new endpoint known on all of ${NODES} nodes`, unit: "ms", ours: rounded(median(added)), runs: RUNS },
    { what: "the slowest of them", unit: "ms", ours: rounded(Math.max(...added)), runs: RUNS },
  ];
};

/** The time at which the last of `count` tasks started running. All nodes share the host's clock. */
function newest(tasks: readonly NormalizedTask[], count: number): number | undefined {
  const running = tasks.filter(({ status }) => status.state === TaskState.RUNNING);
  return running.length < count ? undefined : Math.max(...running.map(({ status }) => status.atMs));
}

/** Watches for rule changes in a network namespace. */
class Monitor {
  readonly #child: ChildProcess;
  /** Wall-clock time, like task timestamps. Infinite until something changes. */
  #firstMs = Number.POSITIVE_INFINITY;

  constructor(netns: string) {
    this.#child = spawn("nsenter", [`--net=/run/netns/${netns}`, "nft", "monitor", "rules"], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.#child.stdout?.on("data", () => {
      this.#firstMs = Math.min(this.#firstMs, systemClock.now());
    });
  }

  get firstMs(): number {
    return this.#firstMs;
  }

  forget(): void {
    this.#firstMs = Number.POSITIVE_INFINITY;
  }

  async stop(): Promise<void> {
    const ended = once(this.#child, "close");
    this.#child.kill();
    await ended;
  }
}
