// A cluster of one VM and a lab's manager, which is much faster than a second VM, with every kind of network and port.

import { labNodePaths } from "../../../deploy/lab/lab.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { must } from "./disks.ts";
import type { Machine } from "./machine.ts";
import type { Wire } from "./network.ts";
import { IN_SWARM } from "./pair.ts";
import { DEMO } from "./web-service.ts";

export const MACHINE_V6 = "fd99::11";
export const PEER = { v4: "10.99.0.2", v6: "fd99::2" } as const;
const NETWORKS = { plain: "--ipv6", direct: "--opt=tsswarm.datapath=direct", secret: "--opt=encrypted" } as const;

/** Takes the lab's node out of its cluster, and connects it to the VM's network. */
export async function connectPeer(lab: TestLab, net: Wire): Promise<void> {
  const { netns } = labNodePaths(lab.lab.name, "m1");
  const connect = `ip link add peer up master br0 type veth peer name eth1 netns ${netns}
    ip -n ${netns} addr add ${PEER.v4}/24 dev eth1; ip -n ${netns} addr add ${PEER.v6}/64 dev eth1 nodad
    ip -n ${netns} link set eth1 up`;
  await must(net.within(["sh", "-ec", connect]));
  await lab.run("swarm", "leave", "--force");
}

/** Makes the lab's node the manager of a new cluster on the VM's network. A direct network rules out encryption. */
export async function initPeer(lab: TestLab, net: Wire): Promise<void> {
  await connectPeer(lab, net);
  const flags = ["--advertise-addr", PEER.v4, "--dispatcher-heartbeat", "60s", "--encrypt-data-path=false"];
  await lab.run("swarm", "init", ...flags);
  for (const [name, flag] of Object.entries(NETWORKS)) await lab.run("network", "create", flag, name);
}

/** Runs the service "near" and the container "alone" on the VM, and the service "far" on the manager. */
export async function joinAndDeploy(lab: TestLab, machine: Machine): Promise<void> {
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  await machine.tsswarmScript(`tsswarm swarm join --advertise-addr ${machine.address} --token ${token} ${PEER.v4}:2377 ||
    ${IN_SWARM}`);
  const create = (name: string, ...flags: readonly string[]): Promise<string> =>
    lab.create(
      name,
      ...Object.keys(NETWORKS).map((each) => `--network=name=${each},alias=${name}-${each}`),
      ...flags,
      DEMO,
    );
  const opened = "--add-port 8080-8083/tcp";
  await machine.must(`! firewall-cmd -q --state || { firewall-cmd ${opened} && firewall-cmd --permanent ${opened}; }`);
  await create("far", "--constraint=node.role==manager", "--publish=8083:80");
  const ports = ["--publish=8080:80", "--publish=published=8081,target=80,mode=host"];
  await create("near", "--constraint=node.role==worker", ...ports);
  await machine.tsswarm("image", "load", "--demo");
  await machine.must(`tsswarm network create --scope local --ipv6 -o com.docker.network.bridge.name=custom0 own &&
    tsswarm run -d --name alone --restart always --network own -p 8082:80 ${DEMO}`);
}

/** Tries every path to and from the VM's containers once, and describes those that fail. */
export async function brokenPaths(lab: TestLab, machine: Machine): Promise<string> {
  const tryEach = (program: string, targets: readonly string[]): string =>
    `${targets.map((each) => `(timeout 10 ${program} ${each} >/dev/null 2>&1 || echo "${program} ${each}") &`).join(" ")} wait`;
  const wget = (urls: readonly string[]): string[] => ["sh", "-c", tryEach("wget -qO-", urls)];
  const names = (service: string): string[] => Object.keys(NETWORKS).map((each) => `http://${service}-${each}`);
  const outbound = [`http://${PEER.v4}:8083`, `http://[${PEER.v6}]:8083`, `http://${machine.address}:8080`];
  const inbound = [machine.address, `[${MACHINE_V6}]`].flatMap((host) =>
    [8080, 8081, 8082, 8083].map((port) => `http://${host}:${port}`),
  );
  const results = [
    lab
      .on("m1", ["sh", "-c", tryEach("curl -gf --noproxy '*'", inbound)])
      .then(({ stdout, stderr }) => stdout + stderr),
    lab.run("exec", "far.1", ...wget(names("near"))),
    lab.run("exec", "near.1", ...wget([...names("far"), ...outbound])),
    machine.must(`tsswarm exec alone sh -c '${tryEach("wget -qO-", outbound)}'`),
  ];
  return (await Promise.all(results.map((each) => each.catch(String)))).join("");
}
