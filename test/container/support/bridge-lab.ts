// A node and its bridge for tests with real packets. The caller's network namespace acts as the node. A directly
// connected second host and the containers are processes in their own namespaces.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";

import { DefaultBridge } from "../../../agent/network/bridge/default-bridge.ts";
import { type Logger, createLogger } from "../../../proto/base/log.ts";
import { PortConfig, PortConfig_Protocol, PortConfig_PublishMode } from "../../../proto/gen/specs.ts";
import { spinUntil } from "../../support/time/spin-until.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";
import { Peer } from "./network-peer.ts";

const CHECK_MS = 10_000;
interface Ends {
  readonly node: string;
  readonly other: string;
  readonly gateway: string;
}
/** Addresses of the node and the other host on the link between them. */
export const NODE = "10.9.0.1";
export const OUTSIDE = "10.9.0.2";
export const NODE_V6 = "fd99::1";
export const OUTSIDE_V6 = "fd99::2";
/** Addresses of the node, the other host and the bridge, by family. */
export const FAMILIES: readonly [Ends, Ends] = [
  { node: NODE, other: OUTSIDE, gateway: "10.57.240.1" },
  { node: NODE_V6, other: OUTSIDE_V6, gateway: "fd00:254:1::1" },
];
const PROTOCOLS: Readonly<Record<string, PortConfig_Protocol>> = {
  tcp: PortConfig_Protocol.TCP,
  udp: PortConfig_Protocol.UDP,
  sctp: PortConfig_Protocol.SCTP,
};

export interface BridgeContainer {
  readonly id: string;
  readonly peer: Peer;
  readonly address: string;
  /** Empty if the container has no IPv6. */
  readonly addressV6: string;
}

export class BridgeLab {
  readonly dir: string = mkdtempSync(join(tmpdir(), "tsswarm-network-"));
  readonly logged: string[] = [];
  readonly linksBefore: string = sh("ip -br link show");
  readonly outside: Peer;
  clock: ManualClock = new ManualClock();
  network: DefaultBridge;
  readonly #logger: Logger = createLogger({
    component: "network",
    level: "info",
    now: () => 0,
    write: (line) => this.logged.push(line),
  });
  #containers = 0;

  private constructor(outside: Peer) {
    this.outside = outside;
    this.network = this.#makeNetwork();
  }

  static async start(): Promise<BridgeLab> {
    const lab = new BridgeLab(await Peer.start());
    const { outside } = lab;
    // Disables duplicate address detection, which delays link-local addresses by a second.
    const atOnce = (device: string): string => `echo 0 > /proc/sys/net/ipv6/conf/${device}/accept_dad`;
    sh(`ip link set lo up; ip link add wire type veth peer name eth0 netns ${outside.pid}; ${atOnce("wire")}
        ip addr add ${NODE}/24 dev wire; ip addr add ${NODE_V6}/64 dev wire nodad; ip link set wire up`);
    inside(
      outside.pid,
      `${atOnce("eth0")}; ip addr add ${OUTSIDE}/24 dev eth0; ip addr add ${OUTSIDE_V6}/64 dev eth0 nodad
       ip link set eth0 up; ip link set lo up`,
    );
    // The kernel assigns link-local addresses shortly after the link is up, and they are tentative at first.
    const usable = "ip -6 -o addr show scope link -tentative";
    await spinUntil(() => [sh(usable), inside(outside.pid, usable)].every((addresses) => addresses !== ""));
    await outside.serve({ protocol: "tcp", port: 7000, name: "outside" });
    await outside.serve({ protocol: "udp", port: 7000, name: "outside" });
    await lab.network.start(bound());
    return lab;
  }

  async stop(): Promise<void> {
    await this.network.stop({ remove: true }, bound()).catch((error: unknown) => console.error(error));
    await this.outside.stop();
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** Recreates the network object as a restarted daemon would. The caller must start it. */
  renew(bip?: string, options: { readonly ipForwardNoDrop?: boolean } = {}): void {
    this.clock = new ManualClock();
    this.network = this.#makeNetwork(bip, options);
  }

  /** A container that serves its name on TCP and UDP port 80. */
  async container(t: TestContext, ...published: readonly string[]): Promise<BridgeContainer> {
    this.#containers += 1;
    const id = `${this.#containers}`.padStart(4, "0").padEnd(64, "c");
    const reserved = await this.network.reserve({ taskId: id, ports: ports(...published) });
    const peer = await Peer.start();
    t.after(async () => {
      await peer.stop();
      await this.network.detach(id, bound());
    });
    const name = id.slice(0, 4);
    await peer.serve({ protocol: "tcp", port: 80, name });
    await peer.serve({ protocol: "udp", port: 80, name });
    await this.network.attach(id, peer.pid, bound());
    const [address = assert.fail("no address"), addressV6 = ""] = reserved.addresses.map((each) => each.split("/")[0]);
    return { id: name, peer, address, addressV6 };
  }

  /** Triggers the periodic check of the kernel's state and waits for it to finish. */
  async check(): Promise<void> {
    assert.equal(this.clock.pending, 1, "one check is waited for");
    await this.clock.advance(CHECK_MS);
    await spinUntil(() => this.clock.pending === 1);
  }

  #makeNetwork(subnet?: string, options = {}): DefaultBridge {
    return new DefaultBridge({ ...options, dir: this.dir, clock: this.clock, logger: this.#logger, subnet });
  }
}

export function sh(script: string): string {
  return execFileSync("sh", ["-ec", script], { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

export function inside(pid: number, script: string): string {
  return sh(`nsenter -t ${pid} -n sh -ec '${script}'`);
}

export function bound(): AbortSignal {
  return AbortSignal.timeout(60_000);
}

/** Parses ports such as "8080:80/udp" and "0:80". */
export function ports(...texts: readonly string[]): readonly PortConfig[] {
  return texts.map((text) => {
    const [numbers = "", protocol = "tcp"] = text.split("/");
    const [publishedPort = 0, targetPort = 0] = numbers.split(":").map(Number);
    return PortConfig.fromPartial({
      publishedPort,
      targetPort,
      protocol: PROTOCOLS[protocol] ?? assert.fail(protocol),
      publishMode: PortConfig_PublishMode.HOST,
    });
  });
}
