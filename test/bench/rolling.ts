// Counts failed requests during a start-first update of a service with a health check. The client tracks the tasks,
// calls their host ports and never retries. Docker has no equivalent ports for a client to track.

import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { nodeOf, labNodePaths } from "../../deploy/lab/lab.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { UpdateStatus_State } from "../../proto/gen/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import type { ClusterView } from "../cluster/support/cluster-view.ts";
import { BenchLab } from "./support/bench-lab.ts";
import type { LoadResult } from "./support/load-client.ts";
import type { Bench } from "./main.ts";

const REPLICAS = 6;
const UPDATES = 6;
const IMAGES = ["tsswarm/demo:2", "tsswarm/demo:1"];
const CLIENT = fileURLToPath(new URL("./support/load-client.ts", import.meta.url));
const FLAGS = [
  ...["--publish", "mode=host,target=80", "--stop-grace-period", "10s"],
  ...["--health-cmd", "wget -q -O /dev/null http://127.0.0.1/health", "--health-interval", "1s"],
  ...["--health-start-interval", "100ms", "--health-start-period", "10s"],
  ...["--update-order", "start-first", "--update-parallelism", "2", "--update-monitor", "0s"],
];

export const bench: Bench = async (signal) => {
  const { load, seconds } = await BenchLab.with(
    { name: "rol", workers: 2 },
    async (lab) => {
      await lab.timeService({ name: "web", replicas: REPLICAS, flags: FLAGS }, signal);
      const client = new Client(lab);
      await lab.until((view) => (client.follow(view) === REPLICAS ? true : undefined));
      const startedMs = systemClock.monotonicMs();
      for (let update = 0; update < UPDATES; update += 1)
        await once({ lab, client, image: IMAGES[update % 2] ?? "" }, signal);
      const took = (systemClock.monotonicMs() - startedMs) / 1_000;
      return { load: await client.end(), seconds: took };
    },
    signal,
  );
  for (const error of load.errors) console.error(error);
  const runs = UPDATES;
  return [
    { what: `requests during ${UPDATES} updates of ${REPLICAS} replicas`, unit: "requests", ours: load.requests, runs },
    { what: "failed requests", unit: "requests", ours: load.failed, runs },
    { what: "time of one update", unit: "s", ours: Math.round((seconds / UPDATES) * 1_000) / 1_000, runs },
  ];
};

/** The load client, running in the first node's network. */
class Client {
  readonly #lab: BenchLab;
  readonly #child;
  #text = "";

  constructor(lab: BenchLab) {
    this.#lab = lab;
    const network = `--net=/run/netns/${labNodePaths(lab.lab.name, "m1").netns}`;
    this.#child = spawn("nsenter", [network, "--", process.execPath, CLIENT], { stdio: ["pipe", "pipe", "inherit"] });
    this.#child.stdout.on("data", (bytes: Buffer) => (this.#text += bytes.toString()));
  }

  /** Sends the serving tasks to the client and returns their count. */
  follow(view: ClusterView): number {
    const names = new Map(view.nodes().map((node) => [node.id, node.description.hostname]));
    const endpoints = view
      .tasks("web")
      .filter(({ desiredState, status }) => desiredState === TaskState.RUNNING && status.state === TaskState.RUNNING)
      .flatMap(({ nodeId, status }) =>
        status.ports.map((port) => `${nodeOf(this.#lab.lab, names.get(nodeId) ?? "").address}:${port.publishedPort}`),
      );
    this.#child.stdin.write(`${JSON.stringify(endpoints)}\n`);
    return endpoints.length;
  }

  end(): Promise<LoadResult> {
    return new Promise((resolve, reject) => {
      this.#child.on("error", reject);
      this.#child.on("close", () => resolve(JSON.parse(this.#text) as LoadResult));
      this.#child.stdin.end();
    });
  }
}

async function once(
  of: { readonly lab: BenchLab; readonly client: Client; readonly image: string },
  signal: AbortSignal,
): Promise<void> {
  const { lab, client, image } = of;
  const command = lab.tsswarm(["service", "update", "-d", "--image", image, "web"], signal);
  await lab.until((view) => {
    client.follow(view);
    const service = view.service("web");
    const isNew = service?.spec.task.container.image === image;
    return isNew && service.updateStatus?.state === UpdateStatus_State.COMPLETED ? true : undefined;
  });
  await command;
}
