// VXLAN over WireGuard, set up with ip and wg, to compare an encrypted network with. It has the same WireGuard
// implementation, MTUs and types of container interface.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { generateWireguardKey, wireguardPublicKey } from "../../../native/index.ts";
import { implementationName } from "../../../proto/model/network/encryption.ts";
import { MeshPeer } from "../../container/support/mesh-peer.ts";
import { ENCRYPTED, type OverlayLab, TUNNEL_MTU, inside } from "../../container/support/overlay-lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { NO_FIREWALL, type Pair, pairOf } from "./overlay-layouts.ts";

const PORT = 51_900;
const VNI = 4_098;

export class WireguardLayout {
  readonly implementation: string;
  readonly #lab: OverlayLab;
  readonly #keys: readonly string[] = [generateWireguardKey(), generateWireguardKey()];
  readonly #containers: MeshPeer[] = [];
  readonly #programs: ChildProcess[] = [];

  constructor(lab: OverlayLab) {
    this.#lab = lab;
    this.implementation = implementationName(lab.node(0).support);
  }

  async pairLike({ client, server }: Pair): Promise<Pair> {
    for (const [index, model] of [client, server].entries()) {
      const [own, other] = [index + 1, 2 - index];
      const container = await MeshPeer.start();
      this.#containers.push(container);
      const end = `eth1 mtu ${ENCRYPTED.mtu} netns ${container.pid}`;
      const plug = inside(model, "ip -d link 2> /dev/null").includes("macvlan")
        ? `ip link add link vxhand name ${end} type macvlan mode bridge`
        : `ip link add brhand up type bridge; ${NO_FIREWALL}; ip link set vxhand master brhand
           ip link add veth0 up mtu ${ENCRYPTED.mtu} master brhand type veth peer name ${end}`;
      await this.#tunnel(index);
      inside(
        this.#lab.node(index).host,
        `ip link add vxhand up mtu ${ENCRYPTED.mtu} type vxlan id ${VNI} dstport 4789 local 10.64.0.${own} remote 10.64.0.${other}
         ${plug}`,
      );
      inside(container, `ip link set lo up; ip addr add 10.65.0.${own}/24 dev eth1; ip link set eth1 up`);
    }
    return pairOf(this.#containers, "10.65.0.2");
  }

  async stop(): Promise<void> {
    for (const program of this.#programs) if (program.kill()) await once(program, "exit");
    for (const container of this.#containers) await container.stop();
  }

  async #tunnel(index: number): Promise<void> {
    const { host } = this.#lab.node(index);
    // wireguard-go names its socket after the device, in a directory that the whole host shares.
    const name = `wg${index}-${process.pid}`;
    if (this.implementation === "kernel") inside(host, `ip link add ${name} type wireguard`);
    else {
      // Like the node's, it has its own session, which the scheduler may treat as a group.
      const words = ["-t", `${host.pid}`, "-n", "setpriv", "--pdeathsig", "TERM", "wireguard-go", "--foreground", name];
      this.#programs.push(spawn("nsenter", words, { stdio: "ignore", detached: true }));
      await eventually(() => existsSync(`/var/run/wireguard/${name}.sock`) || undefined);
    }
    const peer = `${wireguardPublicKey(this.#keys[1 - index] ?? "")} endpoint ${this.#lab.node(1 - index).addr}:${PORT}`;
    inside(
      host,
      `echo ${this.#keys[index] ?? ""} | wg set ${name} private-key /dev/stdin listen-port ${PORT} peer ${peer} allowed-ips 10.64.0.0/24
       ip addr add 10.64.0.${index + 1}/24 dev ${name}; ip link set ${name} mtu ${TUNNEL_MTU} up`,
    );
  }
}
