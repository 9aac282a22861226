// A Debian 13 worker with firewalld, systemd-networkd and NetworkManager. The tests build on each other.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { MACHINE_V6, brokenPaths, initPeer, joinAndDeploy } from "./support/lab-peer.ts";
import { bootMachines, installDeb } from "./support/pair.ts";
import { Traffic } from "./support/traffic.ts";

const STATE = `ip -br link; ip -4 -br address; ip rule; ip route show table 7877; ip route show dev tsm0
  ip neighbour show nud permanent | sort; grep . /proc/sys/net/ipv?/conf/*/forwarding`;

const [lab, { net, machines }] = await Promise.all([
  openTestLab({ name: "host", workers: 0 }),
  bootMachines("debian-13-network", 1),
]);
const [machine = assert.fail()] = machines;

async function untilAllPathsWork(): Promise<void> {
  let broken = "";
  const works = async (): Promise<true | undefined> => (broken = await brokenPaths(lab, machine)) === "" || undefined;
  await eventually(works, () => broken, { boundMs: 240_000, stepMs: 3000 });
}

/** Runs the script under traffic, with the daemon paused so that no repair can hide damage. */
async function changesNothing(script: string): Promise<void> {
  const signal = (name: string): string => `kill -${name} $(systemctl show -P MainPID tsswarmd)`;
  const routes = [8081, 8083].map((port) => ({ url: `http://${machine.address}:${port}/`, perSecond: 1 }));
  const before = await machine.must(`${signal("STOP")}; ${STATE}`);
  try {
    const traffic = await Traffic.during(net, routes, () => machine.must(script));
    assert.equal(await machine.must(STATE), before);
    assert.deepEqual(traffic.failures, []);
  } finally {
    await machine.must(signal("CONT"));
  }
  // The manager drops the connection of a paused daemon, and the check needs it for exec.
  const isConnected = async () => (await lab.tsswarm("m1", ["exec", "near.1", "true"])).code === 0 || undefined;
  await eventually(isConnected, () => "the daemon reconnects", { boundMs: 120_000, stepMs: 1000 });
  assert.equal(await brokenPaths(lab, machine), "");
}

test("every path works with an owned firewalld table and a networkd file that matches all Ethernet links", async () => {
  await machine.must(`cd /etc/systemd/network
    printf '[Match]\\nName=eth0\\n[Network]\\nAddress=${machine.address}/24\\nAddress=${MACHINE_V6}/64\\n' > 10-uplink.network
    printf '[Match]\\nType=ether\\n[Network]\\nDHCP=ipv4\\n' > 10-wired.network`);
  await Promise.all([initPeer(lab, net), installDeb(machine)]);
  await machine.must(`firewall-cmd --permanent \\
    --add-rich-rule 'rule family=ipv4 source address=10.99.0.0/24 service name=tsswarm accept' && firewall-cmd --reload`);
  assert.match(await machine.must("nft list table inet firewalld"), /flags owner/);
  await joinAndDeploy(lab, machine);
  await untilAllPathsWork();
});

test("firewalld reloads", async () => {
  await machine.must("firewall-cmd --reload");
  assert.equal(await brokenPaths(lab, machine), "");
});

test("systemd-networkd restarts", () =>
  changesNothing("systemctl restart systemd-networkd && /usr/lib/systemd/systemd-networkd-wait-online -i eth0"));

test("every path works after a reboot in which NetworkManager takes over the uplink", async () => {
  await machine.must(`systemctl mask --no-reload systemd-networkd systemd-networkd.socket systemd-networkd-wait-online &&
    printf '[device-uplink]\\nmatch-device=interface-name:eth0\\nkeep-configuration=no\\n' > /etc/NetworkManager/conf.d/uplink.conf &&
    nmcli connection add type ethernet con-name uplink ifname eth0 ip4 ${machine.address}/24 ip6 ${MACHINE_V6}/64`);
  await machine.reboot();
  await machine.must("systemctl start tsswarmd; rm /etc/NetworkManager/conf.d/uplink.conf");
  await untilAllPathsWork();
});

test("NetworkManager restarts and reapplies its settings", async () => {
  await changesNothing("systemctl restart NetworkManager && nm-online -s && nmcli device reapply eth0");
  const devices = await machine.must("nmcli -g DEVICE,STATE,CONNECTION device");
  assert.match(devices, /^eth0:connected:uplink$/m);
  assert.doesNotMatch(devices, /^ts\w+:(?!unmanaged)/m);
});
