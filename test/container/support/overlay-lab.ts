// Two nodes for overlay network tests. Nodes are network namespaces on one bridge, tasks are processes, and the lab
// supplies the managers' table. Everything disappears with the test's processes and namespaces.

import assert from "node:assert/strict";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../../../proto/gen/networks.ts";
import { TunnelEntry, type TunnelSupport } from "../../../proto/gen/tunnel.ts";
import { inside, sh } from "./mesh-lab.ts";
import type { MeshRows } from "./mesh-node.ts";
import { MeshPeer } from "./mesh-peer.ts";
import { Remote } from "./remote.ts";

export { inside } from "./mesh-lab.ts";

const NODE_PROGRAM = fileURLToPath(new URL("./overlay-node.ts", import.meta.url));
const PORT = 80;
export const APP: NetworkEntry = {
  ...NetworkEntry.create(),
  id: "app",
  name: "app",
  driver: "overlay",
  vni: 5_000,
  subnets: ["10.60.0.0/24", "fd00:60::/64"],
  mtu: 1_450,
};

/** The same network without encapsulation, which is IPv4 only. */
export const DIRECT: NetworkEntry = {
  ...APP,
  subnets: APP.subnets.slice(0, 1),
  mtu: 1_500,
  options: { "tsswarm.datapath": "direct" },
};

export const TUNNEL_MTU = 1_440;
export const ENCRYPTED: NetworkEntry = { ...APP, mtu: 1_390, encrypted: true };

const VIRTUAL_NUMBER = 2;
/** The virtual IPs of the service "web". */
export const VIRTUAL = { v4: "10.60.0.2", v6: "fd00:60::2" } as const;

export interface OverlayTask {
  readonly name: string;
  readonly node: number;
  readonly v4: string;
  readonly v6: string;
  readonly peer: MeshPeer;
}

interface LabNode {
  readonly id: string;
  readonly addr: string;
  readonly dir: string;
  readonly host: MeshPeer;
  part: Remote;
  /** Only if a network is encrypted. */
  support?: TunnelSupport | undefined;
}

export class OverlayLab {
  /** Whether the table has the service "web". */
  hasService = true;
  discovery: ServiceEntry["discovery"];
  readonly #nodes: LabNode[] = [];
  readonly #tasks: Map<string, OverlayTask> = new Map();
  #endpoints: EndpointEntry[] = [];
  #next = 10;
  readonly #networks: readonly [NetworkEntry, ...NetworkEntry[]];

  private constructor(networks: readonly [NetworkEntry, ...NetworkEntry[]]) {
    this.#networks = networks;
  }

  /**
   * Starts in the caller's namespace, which holds the bridge between the nodes. Tasks join the first network by
   * default.
   */
  static async start(dir: string, network: NetworkEntry = APP, ...others: NetworkEntry[]): Promise<OverlayLab> {
    const lab = new OverlayLab([network, ...others]);
    sh("ip link set lo up; ip link add lan type bridge; ip link set lan up");
    for (const number of [1, 2]) {
      const host = await MeshPeer.start();
      const addr = `192.168.77.${number}`;
      sh(`ip link add node${number} type veth peer name eth0 netns ${host.pid}
          ip link set node${number} master lan; ip link set node${number} up`);
      inside(host, `ip link set lo up; ip addr add ${addr}/24 dev eth0; ip link set eth0 up`);
      const part = await Remote.start({ program: NODE_PROGRAM, netnsOf: host.pid });
      lab.#nodes.push({ id: `n${number}`, addr, dir: join(dir, `${number}`, "netns"), host, part });
    }
    for (const index of [0, 1]) await lab.#begin(index);
    return lab;
  }

  get rows(): MeshRows {
    const nodes = this.#nodes.map(({ id, addr, support }, index): NodeEntry => ({
      ...NodeEntry.create(),
      id,
      dataPathAddr: addr,
      dataPathPort: 4_789,
      tunnel:
        support &&
        TunnelEntry.fromPartial({
          address: `10.0.0.${index + 1}`,
          port: 51_820,
          mtu: TUNNEL_MTU,
          publicKey: support.publicKey,
        }),
    }));
    const web: ServiceEntry = {
      ...ServiceEntry.create(),
      id: "web",
      name: "web",
      virtualAddresses: this.#networks.flatMap((network) => placed(network, VIRTUAL_NUMBER)),
      discovery: this.discovery,
    };
    return { networks: this.#networks, nodes, services: this.hasService ? [web] : [], endpoints: this.#endpoints };
  }

  node(index: number): LabNode {
    return this.#nodes[index] ?? assert.fail(`there is no node ${index}`);
  }

  /** The path that pins the network's namespace on a node. */
  pin(index: number): string {
    return join(this.node(index).dir, `overlay-${this.#networks[0].id}`);
  }

  async addTask(service: string, index: number, network: NetworkEntry = this.#networks[0]): Promise<OverlayTask> {
    const number = this.#next++;
    const name = `${service}${number}`;
    const peer = await MeshPeer.start();
    const addresses = placed(network, number);
    const [v4 = "", v6 = ""] = addresses.map(({ address }) => address.split("/")[0] ?? "");
    const task = { name, node: index, v4, v6, peer };
    this.#tasks.set(name, task);
    inside(peer, "ip link set lo up");
    await peer.serve({ port: PORT, name });
    const entry = { ...EndpointEntry.create(), taskId: name, serviceId: service, addresses, serving: true };
    this.#endpoints = [...this.#endpoints, { ...entry, nodeId: this.node(index).id }];
    await this.attach(task);
    return task;
  }

  /** Adds a task with the node and addresses of one that has ended. */
  async addSuccessor({ name, node, v4 }: OverlayTask, network?: NetworkEntry): Promise<OverlayTask> {
    const next = this.#next;
    this.#next = Number(v4.split(".").at(-1));
    try {
      return await this.addTask(`${name}-`, node, network);
    } finally {
      this.#next = next;
    }
  }

  async attach({ name, node, peer }: OverlayTask): Promise<void> {
    await this.node(node).part.ask("attach", { taskId: name, pid: peer.pid, rows: this.rows });
  }

  /** Returns the responder's name. */
  async ask(from: OverlayTask, address: string, protocol: "tcp" | "udp" = "tcp"): Promise<string> {
    const said = await from.peer.call({ host: address, port: PORT, protocol });
    return said.split(" ")[0] ?? "";
  }

  async apply(): Promise<void> {
    for (const { part } of this.#nodes) await part.ask("apply", this.rows);
  }

  async repair(index: number): Promise<readonly string[]> {
    return (await this.node(index).part.ask("repair", this.rows)) as readonly string[];
  }

  async kill(index: number): Promise<void> {
    await this.node(index).part.stop();
  }

  /** Simulates a daemon restart. */
  async restart(index: number): Promise<void> {
    const node = this.node(index);
    await node.part.stop();
    node.part = await Remote.start({ program: NODE_PROGRAM, netnsOf: node.host.pid });
    await this.#begin(index);
  }

  /** Changes a node's address in the next table. */
  move(index: number, addr: string): void {
    this.#nodes[index] = { ...this.node(index), addr };
  }

  /** Sets whether the service routes to the task. */
  setServing(task: OverlayTask, serving: boolean): void {
    this.#endpoints = this.#endpoints.map((each) => (each.taskId === task.name ? { ...each, serving } : each));
  }

  /** Removes the task from the table. */
  forget(task: OverlayTask): void {
    this.#endpoints = this.#endpoints.filter(({ taskId }) => taskId !== task.name);
  }

  async endTask(task: OverlayTask): Promise<void> {
    this.forget(task);
    this.#tasks.delete(task.name);
    await task.peer.stop();
    await this.node(task.node).part.ask("detach", task.name);
  }

  async clear(): Promise<void> {
    this.hasService = true;
    this.discovery = undefined;
    for (const task of [...this.#tasks.values()]) await this.endTask(task);
    await this.apply();
  }

  async stop(): Promise<void> {
    for (const [index, { part, host, support }] of this.#nodes.entries()) {
      // wireguard-go would outlive the node.
      if (support !== undefined) await part.ask("stop", { remove: true });
      await part.stop();
      sh(`umount -l ${this.pin(index)} 2> /dev/null || :`);
      await host.stop();
    }
  }

  async #begin(index: number): Promise<void> {
    const node = this.node(index);
    const { id, addr, dir, part } = node;
    node.support = (await part.ask("start", { dir, nodeId: id, addr, rows: this.rows })) as TunnelSupport | undefined;
  }
}

/** The addresses with this host number, in each of the network's families. */
function placed({ id, subnets }: NetworkEntry, number: number): EndpointEntry["addresses"] {
  return subnets.map((subnet) => ({
    networkId: id,
    address: subnet.includes(":")
      ? subnet.replace("::/", `::${number.toString(16)}/`)
      : subnet.replace(".0/", `.${number}/`),
  }));
}
