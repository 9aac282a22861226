// Hand-built layouts to compare the overlay with: Docker's (veth, bridge, and VXLAN with static entries), and a bridge
// per node without encapsulation. A pair is two containers on two nodes. Everything disappears with the processes that
// hold the namespaces.

import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { type OverlayLab, inside } from "../../container/support/overlay-lab.ts";
import { MeshPeer } from "../../container/support/mesh-peer.ts";
import { sh } from "../../container/support/mesh-lab.ts";

/** The client on the first node, the server on the second. */
export interface Pair {
  readonly client: { readonly pid: number };
  readonly server: { readonly pid: number };
  /** The server's address. */
  readonly address: string;
}

export const NO_FIREWALL = "echo 0 > /proc/sys/net/bridge/bridge-nf-call-iptables 2> /dev/null || :";
/** The Ethernet MTU minus the VXLAN overhead. */
const WRAPPED_MTU = 1_450;
const DOCKER_VNI = 4_097;

/**
 * Each node has a namespace with a bridge that joins the VXLAN device and the container's veth. Entries are static, as
 * in Docker.
 */
export async function dockerPair(lab: OverlayLab, peers: MeshPeer[]): Promise<Pair> {
  const ends = [];
  for (const index of [0, 1]) {
    const [space, container] = [await MeshPeer.start(), await MeshPeer.start()];
    peers.push(space, container);
    const { host } = lab.node(index);
    const other = lab.node(1 - index).addr;
    const [own, peer] = [index + 1, 2 - index];
    inside(
      host,
      `ip link add vxdock mtu ${WRAPPED_MTU} type vxlan id ${DOCKER_VNI} dstport 4789 learning proxy l2miss l3miss
       ip link set vxdock netns ${space.pid}`,
    );
    inside(
      space,
      `ip link set lo up; ip link add br0 type bridge; ${NO_FIREWALL}
       ip addr add 10.61.0.${10 + own}/24 dev br0; ip link set br0 up
       ip link set vxdock master br0; ip link set vxdock up
       ip link add veth0 mtu ${WRAPPED_MTU} type veth peer name eth1 mtu ${WRAPPED_MTU} address 02:42:0a:3d:00:0${own} netns ${container.pid}
       ip link set veth0 master br0; ip link set veth0 up
       ip neigh add 10.61.0.${peer} lladdr 02:42:0a:3d:00:0${peer} dev vxdock nud permanent
       bridge fdb add 02:42:0a:3d:00:0${peer} dev vxdock dst ${other} self permanent`,
    );
    inside(container, `ip link set lo up; ip addr add 10.61.0.${own}/24 dev eth1; ip link set eth1 up`);
    ends.push(container);
  }
  return pairOf(ends, "10.61.0.2");
}

/**
 * Each node has a bridge with one veth to the container and one to the other node. The nodes use a separate link,
 * because a bridge on the node's own link would answer ARP for the node's address.
 */
export async function plainPair(lab: OverlayLab, peers: MeshPeer[]): Promise<Pair> {
  const ends = [];
  sh("ip link add lanplain type bridge; ip link set lanplain up");
  for (const index of [0, 1]) {
    const container = await MeshPeer.start();
    peers.push(container);
    const { host } = lab.node(index);
    const own = index + 1;
    sh(`ip link add plain${own} type veth peer name plain0 netns ${host.pid}
        ip link set plain${own} master lanplain; ip link set plain${own} up`);
    inside(
      host,
      `ip link add brplain type bridge; ${NO_FIREWALL}; ip link set brplain up
       ip link set plain0 master brplain; ip link set plain0 up
       ip link add veth0 type veth peer name eth1 netns ${container.pid}
       ip link set veth0 master brplain; ip link set veth0 up`,
    );
    inside(container, `ip link set lo up; ip addr add 10.62.0.${own}/24 dev eth1; ip link set eth1 up`);
    receiveOn(host, { device: "plain0", cpu: index });
    ends.push(container);
  }
  return pairOf(ends, "10.62.0.2");
}

/** A pair on a lab network. Its containers have the usual virtual IP rules. */
export async function overlayPair(lab: OverlayLab, network: NetworkEntry): Promise<Pair> {
  const [client, server] = [await lab.addTask("client", 0, network), await lab.addTask("server", 1, network)];
  await lab.apply();
  return { client: client.peer, server: server.peer, address: server.v4 };
}

/** Handles the device's incoming packets on one CPU, as on a host with only that CPU. */
export function receiveOn(
  host: { readonly pid: number },
  { device, cpu }: { readonly device: string; readonly cpu: number },
): void {
  inside(
    host,
    `unshare -m sh -ec 'mount -t sysfs sysfs /sys; echo ${(1 << cpu).toString(16)} > /sys/class/net/${device}/queues/rx-0/rps_cpus'`,
  );
}

export function pairOf([client, server]: readonly MeshPeer[], address: string): Pair {
  if (client === undefined || server === undefined) throw new Error("a pair is two containers");
  return { client, server, address };
}
