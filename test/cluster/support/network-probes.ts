// Probes a lab network and compares the results with the managers' state. A container on each node resolves names and
// calls virtual IPs, and a client calls each node's published port.

import assert from "node:assert/strict";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { type Ran, runProgram } from "./program.ts";
import type { TestLab } from "./test-lab.ts";

export const DEMO = "tsswarm/demo:1";
/** Round robin reaches every task in one round, but new rules restart the rotation, so more calls are needed. */
const CALLS_PER_TASK = 2;
/**
 * The kernel accepts connections even under load, so a longer wait means that there is no route. Allows for two lost
 * packets.
 */
const CONNECT_S_MAX = 4;
/** A response may have to wait for a CPU. */
const CALL_S_MAX = 20;
const ONE_PER_NODE = ["--replicas-max-per-node", "1", "--on-disconnect", "keep"];

export interface Seen {
  readonly service: string;
  /** Published on every node. */
  readonly port?: number;
}

/** A service's state according to the managers. */
interface Truth {
  readonly tasks: readonly string[];
  readonly addresses: readonly string[];
  readonly virtual: readonly string[];
}

export class NetworkProbes {
  readonly #lab: TestLab;
  readonly #networkId: string;
  /** The containers' main PIDs, by node. */
  readonly #pids: ReadonlyMap<string, number>;

  private constructor(
    lab: TestLab,
    { networkId, pids }: { readonly networkId: string; readonly pids: ReadonlyMap<string, number> },
  ) {
    this.#lab = lab;
    this.#networkId = networkId;
    this.#pids = pids;
  }

  /** Creates the network, and on each node a container that stays while the node is disconnected. */
  static async open(lab: TestLab, network: string): Promise<NetworkProbes> {
    const networkId = (await lab.run("network", "create", "--ipv6", network)).trim();
    const name = `eye-${network}`;
    await lab.create(name, ...ONE_PER_NODE, "--replicas", `${lab.lab.nodes.length}`, "--network", network, DEMO);
    const pids = await lab.until((view) => {
      const pairs = view.nodes().map(({ id, description }) => {
        const task = view.wanted(name).find((each) => each.nodeId === id && each.status.state === TaskState.RUNNING);
        return [description.hostname, task?.status.container?.pid ?? 0] as const;
      });
      return pairs.every(([, pid]) => pid > 0) ? new Map(pairs) : undefined;
    });
    return new NetworkProbes(lab, { networkId, pids });
  }

  /** Describes each deviation from the managers' state. `nodes` selects where to probe from, and defaults to all. */
  async differences(
    seen: readonly Seen[],
    nodes: readonly string[] = [...this.#pids.keys()],
  ): Promise<readonly string[]> {
    const found: string[] = [];
    for (const { service, port } of seen) {
      const { tasks, addresses, virtual } = await this.truth(service);
      for (const node of nodes) {
        const tell = (what: string, is: readonly string[], wanted: readonly string[]): void => {
          if (is.join() !== wanted.join()) found.push(`${node}: ${what} is ${is.join()}, not ${wanted.join()}`);
        };
        tell(service, await this.lookUp(node, service), virtual.length > 0 ? virtual : addresses);
        tell(`tasks.${service}`, await this.lookUp(node, `tasks.${service}`), addresses);
        const calls = tasks.length * CALLS_PER_TASK;
        for (const address of virtual) {
          const url = urlOf(address);
          tell(url, answering(await this.within(node, [], curl(url, calls))), tasks);
        }
        if (port === undefined) continue;
        const url = urlOf(this.#lab.address(node), port);
        tell(url, answering(await this.#lab.on(node, curl(url, calls))), tasks);
      }
    }
    return found;
  }

  /**
   * Runs a host program in the network namespace of the node's container. `spaces` adds other namespaces, such as "-m"
   * for its files.
   */
  within(node: string, spaces: readonly string[], words: readonly string[]): Promise<Ran> {
    return runProgram(["nsenter", "-t", `${this.pid(node)}`, "-n", ...spaces, ...words]);
  }

  pid(node: string): number {
    return this.#pids.get(node) ?? assert.fail(`${node} has no container to look from`);
  }

  /** Resolves a name as programs in the container would. */
  async lookUp(node: string, name: string): Promise<readonly string[]> {
    const { stdout } = await this.within(node, ["-m"], ["/bin/nslookup", name]);
    return [...stdout.matchAll(/^Address: (\S+)$/gm)].map(([, address = ""]) => address).sort();
  }

  truth(service: string): Promise<Truth> {
    return this.#lab.until((view) => {
      const onNetwork = ({ networkId }: { readonly networkId: string }): boolean => networkId === this.#networkId;
      const tasks = view.wanted(service).filter(({ status }) => status.state === TaskState.RUNNING);
      const addresses = tasks.flatMap((task) => task.networks.filter(onNetwork).flatMap((each) => each.addresses));
      const virtual = view.service(service)?.endpoint?.virtualAddresses.filter(onNetwork) ?? [];
      return {
        tasks: tasks.map(nameOf).sort(),
        addresses: addresses.map(bare).sort(),
        virtual: virtual.map(({ address }) => bare(address)).sort(),
      };
    });
  }
}

/** Requests the URL `calls` times, each on a new connection. */
export function curl(url: string, calls: number): readonly string[] {
  const urls = Array.from({ length: Math.max(1, calls) }, () => url);
  const bounds = ["--connect-timeout", `${CONNECT_S_MAX}`, "--max-time", `${CALL_S_MAX}`];
  return ["curl", "-gsS", ...bounds, "-H", "Connection: close", ...urls];
}

/** Names of the tasks that answered. */
export function answering({ stdout }: Ran): readonly string[] {
  return [...new Set([...stdout.matchAll(/^task: (.*)$/gm)].map(([, name = ""]) => name))].sort();
}

export function urlOf(address: string, port = 80): string {
  return `http://${address.includes(":") ? `[${address}]` : address}:${port}/`;
}

function nameOf({ serviceName, slot, id }: NormalizedTask): string {
  return `${serviceName}.${slot}.${id}`;
}

function bare(address: string): string {
  return address.split("/")[0] ?? "";
}
