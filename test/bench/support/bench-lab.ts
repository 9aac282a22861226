// A lab for one benchmark: real daemons in namespaces that run for the duration of the body and are always torn down.

import { spawn } from "node:child_process";
import { untilUp } from "../../../deploy/lab/cluster.ts";
import { type Lab, nodeOf, labNodePaths, planLab } from "../../../deploy/lab/lab.ts";
import { cutNode, healNode } from "../../../deploy/lab/network.ts";
import { BIN_DIR, daemonPid, powerOff, startDaemon } from "../../../deploy/lab/process.ts";
import { labDown, labUp } from "../../../deploy/lab/up-down.ts";
import { abortable } from "../../../proto/base/abort.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { createClient } from "../../../proto/rpc/client.ts";
import { type RpcChannel, unixChannel } from "../../../proto/rpc/channel.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import { ClusterView, untilView } from "../../cluster/support/cluster-view.ts";
import { leftovers } from "../../cluster/support/leftovers.ts";

const POLL_MS = 20;
const DOWN_WITHIN_MS = 60_000;
const COPIES_AT_ONCE = 4;

export class BenchLab {
  readonly lab: Lab;
  readonly #channel: RpcChannel;
  readonly #control: Client<typeof ControlService>;
  readonly #signal: AbortSignal;

  private constructor(lab: Lab, signal: AbortSignal) {
    this.lab = lab;
    this.#signal = signal;
    this.#channel = unixChannel(labNodePaths(lab.name, "m1").socket);
    this.#control = createClient(ControlService, this.#channel);
  }

  /** Runs the body on a fresh lab with the given managers (default one) and workers. */
  static async with<T>(
    options: {
      readonly name: string;
      readonly managers?: number;
      readonly workers: number;
      readonly metrics?: boolean;
      readonly daemonFlags?: Lab["daemonFlags"];
    },
    body: (bench: BenchLab) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T> {
    const { name, managers = 1, workers, metrics, daemonFlags = {} } = options;
    const plan = planLab({ name: `b${process.pid}-${name}`, managers, workers, metrics, nowMs: systemClock.now() });
    const lab = { ...plan, daemonFlags, encryptDataPath: false };
    await labUp(lab, signal);
    const bench = new BenchLab(lab, signal);
    try {
      return await body(bench);
    } finally {
      bench.#channel.close();
      await labDown(lab, AbortSignal.timeout(DOWN_WITHIN_MS));
    }
  }

  /** Pid of a node's daemon. */
  pidOf(node: string): number {
    const pid = daemonPid(this.lab, node);
    if (pid === undefined) throw new Error(`the daemon of ${node} does not run`);
    return pid;
  }

  /** Runs the real CLI against a manager. Throws if it fails. */
  tsswarm(words: readonly string[], signal: AbortSignal, options: { readonly at?: string } = {}): Promise<void> {
    const env = { ...process.env, TSSWARM_HOST: `unix://${labNodePaths(this.lab.name, options.at ?? "m1").socket}` };
    const child = spawn(`${BIN_DIR}/tsswarm`, words, { env, signal, stdio: ["ignore", "ignore", "inherit"] });
    return new Promise((resolve, reject) => {
      child.on("error", reject);
      child.on("close", (code) =>
        code === 0 ? resolve() : reject(new Error(`tsswarm ${words.join(" ")} ended with ${code ?? "a signal"}`)),
      );
    });
  }

  /** Milliseconds from the start of `service create -d` until the manager's watch stream shows the last replica running. */
  async timeService(
    wanted: { readonly name: string; readonly replicas: number; readonly flags?: readonly string[] },
    signal: AbortSignal,
  ): Promise<number> {
    const { name, replicas, flags = [] } = wanted;
    const words = ["service", "create", "-d", "--name", name, "--replicas", `${replicas}`, ...flags, "tsswarm/demo:1"];
    const view = new ClusterView();
    let startedMs = 0;
    let command: Promise<void> | undefined;
    for await (const { changes } of this.#control.watch(
      { kinds: [], serviceId: "", includePresent: true },
      { signal },
    )) {
      for (const change of changes) view.apply(change);
      // An empty message ends the initial snapshot, so no later change is missed.
      if (changes.length === 0 && command === undefined) {
        startedMs = systemClock.monotonicMs();
        command = this.tsswarm(words, signal);
      }
      const running = view.tasks(name).filter((task) => task.status.state === TaskState.RUNNING);
      if (running.length < replicas) continue;
      const tookMs = systemClock.monotonicMs() - startedMs;
      await command;
      return tookMs;
    }
    throw new Error("the manager's watch stream ended");
  }

  /** Creates copies of `model` with these names, several at a time, and waits until each has a running task. */
  async copy(model: string, names: readonly string[], signal: AbortSignal): Promise<void> {
    const { spec } = await this.until((view) => view.service(model));
    const left = [...names];
    const make = async (): Promise<void> => {
      for (let name = left.pop(); name !== undefined; name = left.pop())
        await this.#control.createService({ spec: { ...spec, name } }, { signal });
    };
    await Promise.all(Array.from({ length: COPIES_AT_ONCE }, make));
    await this.until((view) => {
      const running = view.running();
      return names.every((name) => running.has(name)) ? true : undefined;
    });
  }

  /** Watches the cluster until `pick` returns a value. */
  until<T>(pick: (view: ClusterView) => T | undefined): Promise<T> {
    return abortable(untilView(this.#control, pick), this.#signal);
  }

  /** Simulates a power loss: all the node's processes stop and its link goes silent. */
  async powerOff(node: string, signal: AbortSignal): Promise<void> {
    await cutNode(this.lab, { node, direction: "both" }, signal);
    await powerOff(this.lab, node);
  }

  async powerOn(node: string, signal: AbortSignal): Promise<void> {
    await healNode(this.lab, node, signal);
    await startDaemon(this.lab, nodeOf(this.lab, node));
    await untilUp(this.lab, nodeOf(this.lab, node), signal);
  }

  /** Removes the service and waits until nothing of its containers is left on any node. */
  async remove(name: string, signal: AbortSignal): Promise<void> {
    await this.tsswarm(["service", "rm", name], signal);
    while (leftovers(this.lab).length > 0) await systemClock.sleep(POLL_MS, signal);
  }
}
