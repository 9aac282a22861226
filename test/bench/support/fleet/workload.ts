// The fleet's workload. An application is an overlay with 30 tasks in two services, and every fifth publishes a port.

import { NetworkSpec, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { type Fleet, listTasks, sum } from "./fleet.ts";

export const REPLICAS = { web: 5, api: 25 } as const;
export const TASKS_PER_APP = REPLICAS.web + REPLICAS.api;
const PUBLISH_EVERY = 5;
const CLIENTS = 4;

/** Creates the services `web-N` and `api-N`, and waits until the workers run their tasks. */
export async function deployApps(fleet: Fleet, count: number): Promise<void> {
  const { managers, signal } = fleet;
  const { control } = await managers.leading(signal);
  await forEachApp(count, async (app) => {
    const { network } = await control.createNetwork({ spec: NetworkSpec.create({ name: `app-${app}` }) }, { signal });
    for (const [tier, replicas] of Object.entries(REPLICAS)) {
      const isPublished = tier === "web" && app % PUBLISH_EVERY === 0;
      const spec = ServiceSpec.create({
        name: `${tier}-${app}`,
        mode: { $case: "replicated", value: { replicas } },
        endpoint: { ports: isPublished ? [{ targetPort: 80, publishedPort: 10_000 + app }] : [] },
        task: {
          container: { image: "tsswarm/demo:1" },
          networks: [{ target: network?.id ?? "" }],
          placement: { constraints: ["node.role==worker"] },
        },
      });
      await control.createService({ spec }, { signal });
    }
  });
  await untilRunning(fleet, count * TASKS_PER_APP);
}

export async function removeApps(fleet: Fleet, count: number): Promise<void> {
  const { managers, signal, workers } = fleet;
  const { control } = await managers.leading(signal);
  await forEachApp(count, async (app) => {
    for (const tier of Object.keys(REPLICAS)) await control.removeService({ ref: `${tier}-${app}` }, { signal });
  });
  await untilRunning(fleet, 0);
  await workers.until("all tasks are deleted", async () => (await listTasks(fleet)).length === 0);
  await forEachApp(count, (app) => control.removeNetwork({ ref: `app-${app}` }, { signal }));
}

/** Waits until the workers run this many tasks, and the managers have stored that. */
export function untilRunning(fleet: Fleet, count: number): Promise<void> {
  return fleet.workers.until(`${count} tasks run`, async (all) => {
    if (sum(all.map(({ runningTasks }) => runningTasks)) !== count) return false;
    const wanted = (await listTasks(fleet)).filter(({ desiredState }) => desiredState === TaskState.RUNNING);
    return wanted.filter(({ status }) => status.state === TaskState.RUNNING).length === count;
  });
}

async function forEachApp(count: number, action: (app: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const client = async (): Promise<void> => {
    while (next < count) await action(next++);
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
}
