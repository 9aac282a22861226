// A lab with one manager that serves the dashboard, and simulated workers that run 5,000 tasks.

import { type ChildProcess, spawn } from "node:child_process";
import { labNodePaths, nodeOf } from "../../../deploy/lab/lab.ts";
import { abortable, childSignal } from "../../../proto/base/abort.ts";
import { ServiceSpec } from "../../../proto/gen/specs.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { type UserSetup, createTestUser } from "../../support/manager/users.ts";
import { BenchLab } from "./bench-lab.ts";
import { type ManagerEnd, ManagerGroup } from "./manager-group.ts";

export const NODES = 100;
export const USERS = 20;
export const STACKS = 10;
const SERVICES = 100;
const REPLICAS = 50;
const DAEMON_FLAGS = { m1: ["--dashboard-addr", "0.0.0.0", "--dashboard-url", "https://127.0.0.1:7443"] };

interface Setup {
  readonly lab: BenchLab;
  readonly manager: ManagerEnd;
  readonly address: string;
  /** Starts a support program in the manager's network. The benchmark fails if it exits before it is killed. */
  readonly start: (words: readonly string[], input: string) => ChildProcess;
  readonly signal: AbortSignal;
}

export interface DashboardCluster extends Setup {
  /** Each updates a service of its own, which has no tasks. */
  readonly updates: (() => Promise<void>)[];
  /** Creates a user, and returns its context. */
  readonly addUser: (user: UserSetup) => Promise<unknown>;
  /** The contexts of viewers. */
  readonly contexts: readonly unknown[];
}

export function withDashboardCluster<T>(
  name: string,
  body: (cluster: DashboardCluster) => Promise<T>,
  parent: AbortSignal,
): Promise<T> {
  return BenchLab.with(
    { name, workers: 0, daemonFlags: DAEMON_FLAGS },
    async (lab) => {
      const run = childSignal(parent);
      const { signal } = run;
      const group = new ManagerGroup(lab);
      const netns = `--net=/run/netns/${labNodePaths(lab.lab.name, "m1").netns}`;
      const start: Setup["start"] = ([file = "", ...words], input) => {
        const command = [netns, process.execPath, `${import.meta.dirname}/${file}`, ...words];
        const child = spawn("nsenter", command, { signal, stdio: ["pipe", "pipe", "inherit"] });
        child.on("error", (error) => run.abort(error));
        child.on("exit", () => child.killed || run.abort(new Error(`${file} has exited`)));
        child.stdin.end(input);
        return child;
      };
      try {
        const address = `${nodeOf(lab.lab, "m1").address}:2377`;
        const setup = { lab, manager: await group.leading(signal), address, start, signal };
        await abortable(populate(setup), signal);
        const updates = await Promise.all(Array.from({ length: SERVICES }, () => group.updater(setup.manager, signal)));
        const addUser = async (user: UserSetup): Promise<unknown> => {
          const { file } = await createTestUser(setup.manager.control, user);
          return { ...file, endpoints: [`tcp://${address}`] };
        };
        const contexts: unknown[] = [];
        for (let index = 0; index < USERS; index += 1)
          contexts.push(await addUser({ name: `user-${index}`, role: "viewer" }));
        return await body({ ...setup, updates, addUser, contexts });
      } finally {
        run.abort();
        group.close();
      }
    },
    parent,
  );
}

async function populate({ address, lab, manager: { control }, signal, start }: Setup): Promise<void> {
  const { rootCa } = await control.getCluster({}, { signal });
  start(["simulated-nodes.ts", address, `${NODES - 1}`], rootCa?.joinTokenWorker ?? "");
  await lab.until(
    (view) => view.nodes().filter((node) => node.description.hostname !== "").length === NODES || undefined,
  );
  const names = Array.from({ length: SERVICES }, (_, index) => `team${index % STACKS}_web-${index}`);
  // Only admins and the stack's deployers see the variable's value.
  const container = { image: "tsswarm/demo:1", env: ["MODE=production"] };
  const task = { container, placement: { constraints: ["node.role==worker"] } };
  for (const [index, name] of names.entries()) {
    const labels = { [STACK_LABEL]: `team${index % STACKS}` };
    const spec = ServiceSpec.create({
      name,
      labels,
      mode: { $case: "replicated", value: { replicas: REPLICAS } },
      task,
    });
    await control.createService({ spec }, { signal });
  }
  await lab.until((view) => {
    const isRunning = (name: string): boolean =>
      view.tasks(name).filter(({ status }) => status.state === TaskState.RUNNING).length === REPLICAS;
    return names.every(isRunning) || undefined;
  });
}
