// What a node forwards, with real packets: DOCKER-USER comes first, Docker's containers stay isolated, and the host
// does not become a router. test/network/ has the same with the real dockerd, ufw and firewalld.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { isInstalled } from "../../proto/base/installed.ts";
import { BridgeLab, FAMILIES, NODE, NODE_V6, OUTSIDE, OUTSIDE_V6, bound, inside, sh } from "./support/bridge-lab.ts";
import { LOST_MS, Peer } from "./support/network-peer.ts";
import { inOwnNetwork } from "./support/own-network.ts";

const SYSCTLS = ["/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/ipv6/conf/all/forwarding"];
const FAR = ["10.8.0.2", "fd88::2"];
const LOST = ["lost", "lost"];
const ROUTED = [`far ${OUTSIDE}`, `far ${OUTSIDE_V6}`];

let lab: BridgeLab;
/** A host on the node's second network. */
let far: Peer;

/** Calls port 80 of each host, and does not wait long where no answer is expected. */
async function expect(from: Peer, hosts: readonly string[], answers: readonly string[]): Promise<void> {
  const limit = (at: number) => (answers[at] === "lost" ? { withinMs: LOST_MS } : {});
  const calls = hosts.map((host, at) => from.call({ protocol: "tcp", host, port: 80, ...limit(at) }));
  assert.deepEqual(await Promise.all(calls), answers);
}

async function restart(options: Parameters<BridgeLab["renew"]>[1] = {}, between = ""): Promise<void> {
  await lab.network.stop({ remove: false }, bound());
  sh(between);
  lab.renew(undefined, options);
  await lab.network.start(bound());
}

/** Moves the node's addresses on the second network to a bridge. Returns the script that undoes it. */
function bridgeFar(name: string): string {
  const addresses = (device: string): string =>
    `ip addr add 10.8.0.1/24 dev ${device}; ip addr add fd88::1/64 dev ${device} nodad`;
  const mac = sh("ip -br link show side").split(/\s+/)[2] ?? "";
  sh(`ip link add ${name} address ${mac} type bridge mcast_snooping 0; ip addr flush dev side scope global
      ip link set side master ${name}; ip link set ${name} up; ${addresses(name)}`);
  return `ip link delete ${name}; ${addresses("side")}`;
}

function tests(): void {
  before(async () => {
    // A new namespace inherits IPv4 forwarding from the real host.
    sh(`echo 0 > ${SYSCTLS[0]}; echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad`);
    [lab, far] = await Promise.all([BridgeLab.start(), Peer.start()]);
    sh(`ip link add side type veth peer name eth0 netns ${far.pid}
        ip addr add 10.8.0.1/24 dev side; ip addr add fd88::1/64 dev side nodad; ip link set side up`);
    inside(
      far.pid,
      `ip addr add 10.8.0.2/24 dev eth0; ip addr add fd88::2/64 dev eth0 nodad; ip link set eth0 up
       ip route add default via 10.8.0.1; ip route add default via fd88::1`,
    );
    inside(lab.outside.pid, `ip route add default via ${NODE}; ip route add default via ${NODE_V6}`);
    await far.serve({ protocol: "tcp", port: 80, name: "far" });
    await lab.outside.serve({ protocol: "tcp", port: 80, name: "outside" });
  });

  after(() => Promise.all([lab.stop(), far.stop()]));

  test("the host routes for containers only, also after a flush and a restart, unless the operator opts out", async (t) => {
    const { peer } = await lab.container(t);
    await expect(peer, FAR, ["far 10.8.0.1", "far fd88::1"]);
    await expect(lab.outside, FAR, LOST);
    await restart({ ipForwardNoDrop: true });
    await expect(lab.outside, FAR, ROUTED);
    await restart({}, "nft flush ruleset");
    await expect(lab.outside, FAR, LOST);
    sh("nft flush chain inet tsswarm-forward foreign");
    await lab.check();
    await expect(lab.outside, FAR, LOST);
    const handles = sh("nft -a list ruleset");
    await lab.check();
    assert.equal(sh("nft -a list ruleset"), handles, "intact rules are not written again");
  });

  test("guests on a bridge that appears later get out, but a bridge to a network is not routed", async (t) => {
    const undo = bridgeFar("guests");
    t.after(() => sh(undo));
    const out = [OUTSIDE, OUTSIDE_V6];
    await expect(far, out, ["outside 10.8.0.2", "outside fd88::2"]);
    await expect(lab.outside, FAR, LOST);
    sh("ip link add uplink type vxlan id 7 dstport 4790; ip link set uplink master guests");
    t.after(() => sh("ip link delete uplink"));
    await lab.check();
    await expect(far, out, LOST);
    // With br_netfilter, bridged frames pass the forward hook.
    const neighbour = await Peer.start();
    t.after(() => neighbour.stop());
    sh(`for each in /proc/sys/net/bridge/bridge-nf-call-ip*; do [ ! -e $each ] || echo 1 > $each; done
        ip link add next type veth peer name eth0 netns ${neighbour.pid}; ip link set next master guests up`);
    inside(
      neighbour.pid,
      "ip addr add 10.8.0.3/24 dev eth0; ip addr add fd88::3/64 dev eth0 nodad; ip link set eth0 up",
    );
    await expect(neighbour, FAR, ["far 10.8.0.3", "far fd88::3"]);
  });

  for (const [at, family] of ["ip", "ip6"].entries()) {
    test(`DOCKER-USER comes with iptables and applies first, however the ${family} FORWARD chain changes`, async (t) => {
      const path = process.env["PATH"];
      t.after(() => (process.env["PATH"] = path));
      if (!isInstalled("iptables-nft", process.env)) {
        sh(
          "nft add table ip filter; nft delete table ip filter; nft add table ip6 filter; nft delete table ip6 filter",
        );
        await lab.check();
        await lab.check();
        assert.doesNotMatch(sh("nft list tables"), / filter\n/);
        writeFileSync(join(lab.dir, "iptables-nft"), "");
        process.env["PATH"] = `${path}:${lab.dir}`;
        await lab.check();
      }
      const { id } = await lab.container(t, "80:80");
      const { node, other } = FAMILIES[at] ?? assert.fail();
      const nft = (command: string): string => sh(`nft '${command.replaceAll("@", `${family} filter`)}'`);
      t.after(() => nft("delete table @"));
      nft(`add rule @ DOCKER-USER ${family} saddr ${other} tcp dport 80 drop`);
      await expect(lab.outside, [node], ["lost"]);
      const ours = 'accept comment "tsswarm: containers of this node"';
      const changes = [
        "add chain @ FORWARD { policy drop; }",
        // Where 0.2.0 put its rules.
        `flush chain @ FORWARD; add rule @ FORWARD iifname tsswarm0 ${ours}; add rule @ FORWARD oifname tsswarm0 ${ours}
         add rule @ FORWARD counter jump DOCKER-USER`,
        "insert rule @ FORWARD iifname wire accept",
        "flush chain @ FORWARD",
      ];
      for (const change of changes) {
        nft(change);
        await lab.check();
        assert.match(nft("list chain @ FORWARD"), /policy drop;\s+jump DOCKER-USER\n(?![^]*DOCKER-USER)/, change);
        await expect(lab.outside, [node], ["lost"]);
      }
      nft("flush chain @ DOCKER-USER");
      await expect(lab.outside, [node], [`${id} ${other}`]);
      nft("flush table @; delete chain @ DOCKER-USER");
      await lab.check();
      assert.doesNotMatch(nft("list table @"), /DOCKER-USER/, "a firewall that is reloading can create the chain");
      await lab.check();
      assert.match(nft("list table @"), /jump DOCKER-USER/);
    });
  }

  test("containers reach only the published ports of Docker's, and its chains come before our rules", async (t) => {
    const { peer } = await lab.container(t);
    const undo = bridgeFar("br-app");
    t.after(() => sh(`${undo}; nft delete table ip filter; nft delete table ip nat`));
    sh("nft 'add table ip filter; add chain ip filter FORWARD { type filter hook forward priority 0; policy drop; }'");
    await lab.check();
    await lab.check();
    await expect(peer, FAR, ["far 10.8.0.1", "far fd88::1"]);
    sh(`nft 'add chain ip filter DOCKER; add rule ip filter FORWARD oifname br-app jump DOCKER
      add table ip nat; add chain ip nat PREROUTING { type nat hook prerouting priority -100; }
      add rule ip nat PREROUTING ip daddr ${NODE} tcp dport 80 dnat to 10.8.0.2'`);
    await lab.check();
    assert.match(sh("nft list chain ip filter FORWARD"), /DOCKER-USER\n.*jump DOCKER\n.*tsswarm0.*\n.*tsswarm0/);
    await expect(peer, [...FAR, NODE], [...LOST, "far 10.8.0.1"]);
  });

  test("removal turns forwarding off again, unless other guests may need it", async () => {
    sh("ip link add guests type bridge");
    await lab.network.stop({ remove: true }, bound());
    assert.equal(sh(`cat ${SYSCTLS.join(" ")}; ip link delete guests`), "1\n1\n");
    await expect(lab.outside, FAR, LOST);
    await lab.network.start(bound());
    await lab.network.stop({ remove: true }, bound());
    assert.equal(sh(`cat ${SYSCTLS.join(" ")} /proc/sys/net/ipv4/conf/all/accept_redirects`), "0\n0\n0\n");
    assert.doesNotMatch(sh("nft list ruleset"), /tsswarm/);
    await lab.network.start(bound());
  });

  test("a family that was forwarding at boot keeps routing", async () => {
    const record = join(lab.dir, "forwarding");
    writeFileSync(record, readFileSync(record, "utf8").replace(/^\S+/, "an-earlier-boot"));
    await restart({}, `nft flush ruleset; echo 0 > ${SYSCTLS[1]}`);
    await expect(lab.outside, FAR, [`far ${OUTSIDE}`, "lost"]);
    await lab.network.stop({ remove: true }, bound());
    assert.equal(sh(`cat ${SYSCTLS.join(" ")}`), "1\n0\n");
  });
}

await inOwnNetwork({ url: import.meta.url }, tests);
