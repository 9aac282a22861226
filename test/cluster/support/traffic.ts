// Sends steady requests to a lab service from a node or a container, and waits for updates to finish.

import assert from "node:assert/strict";
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { isCurrentVersion } from "../../../proto/model/task/version.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { TaskState, isTerminal } from "../../../proto/model/task/state.ts";
import { isPaused, isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { eventually } from "./timeouts.ts";
import type { TestLab } from "./test-lab.ts";
import type { Outcome } from "./traffic-worker.ts";

const PROGRAM = fileURLToPath(new URL("traffic-worker.ts", import.meta.url));
/** More than a service has tasks, so that each task gets a request. */
const ROUND = 10;

export class Traffic {
  readonly #url: string;
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  #lines: Outcome[] = [];

  private constructor(namespace: string, url: string, host?: string) {
    this.#url = url;
    this.#child = spawn(
      "nsenter",
      [`--net=${namespace}`, process.execPath, PROGRAM, url, ...(host === undefined ? [] : [host])],
      {
        stdio: ["pipe", "pipe", "inherit"],
      },
    );
    createInterface(this.#child.stdout).on("line", (line) => this.#lines.push(line as Outcome));
  }

  static fromNode(lab: TestLab, { node, url }: { readonly node: string; readonly url: string }): Traffic {
    return new Traffic(`/run/netns/${labNodePaths(lab.lab.name, node).netns}`, url);
  }

  /** Requests a route at the node's own router. For HTTPS, NODE_EXTRA_CA_CERTS must name the CA's file. */
  static toRoute(
    lab: TestLab,
    { host, node }: { readonly node: string; readonly host: string },
    scheme: "http" | "https" = "http",
  ): Traffic {
    return new Traffic(
      `/run/netns/${labNodePaths(lab.lab.name, node).netns}`,
      `${scheme}://${lab.address(node)}/`,
      host,
    );
  }

  static fromContainer(pid: number, url: string): Traffic {
    return new Traffic(`/proc/${pid}/ns/net`, url);
  }

  /** Waits for some more requests, and fails if one was lost since the last check. Returns the versions that answered the last ones. */
  async check(): Promise<readonly string[]> {
    const count = this.#lines.length + ROUND;
    await eventually(
      () => (this.#lines.length >= count ? true : undefined),
      () => `requests to ${this.#url} go on: ${this.#lines.slice(-ROUND).join(", ")}`,
    );
    const lines = this.#lines;
    this.#lines = [];
    const lost = lines.filter((line) => !line.startsWith("ok "));
    assert.deepEqual([...new Set(lost)], [], `${lost.length} of ${lines.length} requests to ${this.#url}: ${lost[0]}`);
    return [...new Set(lines.slice(-ROUND).map((line) => line.slice("ok ".length)))].sort();
  }

  stop(): void {
    this.#child.stdin.end();
  }
}

/** Waits until every task of the current version runs and all others have stopped. Fails if the update pauses. */
export async function untilUpdated(lab: TestLab, name: string): Promise<void> {
  const status = await lab.until((view) => {
    const service = view.service(name);
    if (service === undefined || isUpdateInProgress(service.updateStatus)) return undefined;
    const live = view.tasks(name).filter((task) => !isTerminal(task.status.state));
    const isDone =
      live.length === replicasOf(service.spec) &&
      live.every((task) => task.status.state === TaskState.RUNNING && isCurrentVersion(task, service));
    return isDone || isPaused(service.updateStatus) ? { of: service.updateStatus } : undefined;
  });
  assert.ok(!isPaused(status.of), status.of?.message);
}

/** Starts a task on the node and on these networks. Returns its main PID. */
export async function startClient(lab: TestLab, node: string, networks: readonly string[]): Promise<number> {
  const name = `client-${networks.join("-")}`;
  const flags = networks.flatMap((network) => ["--network", network]);
  await lab.create(name, "--constraint", `node.hostname==${node}`, ...flags, "tsswarm/demo:1");
  const [task] = await lab.untilRunning(name, 1);
  return task?.status.container?.pid ?? assert.fail(`${name} has no process`);
}
