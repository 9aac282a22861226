// A Debian 13 VM with the Debian package, as the worker of a lab's three managers. It and m1 have the PostgreSQL image.

import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { afterEach } from "node:test";
import { labNodePaths, switchNamespace } from "../../../deploy/lab/lab.ts";
import { type TestLab, openTestLab } from "../../cluster/support/test-lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { IMAGE_CHANGES, postgresArchive } from "../../stateful/support/postgres-image.ts";
import { must, writePackages } from "./disks.ts";
import type { Machine } from "./machine.ts";
import type { Wire } from "./network.ts";
import { IN_SWARM, bootMachines } from "./pair.ts";
import { RECIPES } from "./systems.ts";

export const POSTGRES = "tsswarm/postgres:1";
/** The address of the VM's default gateway on the lab's switch. */
const GATEWAY = "10.77.0.2";

export interface LabWorker {
  readonly lab: TestLab;
  readonly machine: Machine;
  readonly net: Wire;
}

/** Call it at the top of a test file. The VM has yet to join. */
export async function bootLabWorker(name: string): Promise<LabWorker> {
  const opened = Promise.withResolvers<TestLab>();
  const { machines, net } = await bootMachines("debian-13", 1, async ([machine = assert.fail()], dir) => {
    await writePackages(`${dir}/packages`, { ...RECIPES["debian-13"], formats: ["deb"] });
    // Opening a lab blocks downloads, which the system and the package may need. Probes find a dead host, whatever the
    // heartbeat period is.
    const lab = await openTestLab({ name, managers: 3, workers: 0, heartbeatPeriodMs: 60_000 });
    await machine.editDisk(`install -d -m 700 var/lib/tsswarm; cp --archive ${await importImage(lab)} var/lib/tsswarm
      cp ${dir}/packages/tsswarm_*_amd64.deb root/tsswarm.deb; chroot . dpkg -i /root/tsswarm.deb`);
    opened.resolve(lab);
  });
  const [machine = assert.fail()] = machines;
  const lab = await opened.promise;
  afterEach(async (t) => {
    if ("passed" in t && t.passed) return;
    const logs = lab.lab.nodes.map((node) => labNodePaths(lab.lab.name, node.name).log);
    console.log((await must(["tail", "--lines=60", ...logs])).stdout);
    // The VM may be off.
    console.log(await machine.must("journalctl --unit 'tsswarm*' --lines 120").catch(String));
  });
  return { lab, machine, net };
}

/** The VM uses its default route, so it also reaches the lab after a reboot. */
export async function joinLab({ lab, machine, net }: LabWorker): Promise<void> {
  const labSwitch = switchNamespace(lab.lab.name);
  const connect = `ip link add lab up type veth peer name vm netns ${labSwitch}; ip addr add ${GATEWAY}/24 dev lab
    ip -n ${labSwitch} link set vm master br0 up; echo 1 > /proc/sys/net/ipv4/ip_forward`;
  await must(net.within(["sh", "-ec", connect]));
  for (const { name } of lab.lab.nodes)
    await must(["ip", "-n", labNodePaths(lab.lab.name, name).netns, "route", "add", machine.address, "via", GATEWAY]);
  await machine.must("systemctl start tsswarmd");
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  const join = `tsswarm swarm join --advertise-addr ${machine.address} --token ${token} ${lab.address("m1")}:2377`;
  await machine.until(`${join} || ${IN_SWARM}`, () => true);
  await lab.until((view) => view.node(machine.name));
}

/** Returns the directory of m1's image store. Copying it is much faster than a pull by the VM. */
async function importImage(lab: TestLab): Promise<string> {
  const archive = `${lab.scratch}/postgres.tar`;
  writeFileSync(archive, postgresArchive());
  await lab.run("import", ...IMAGE_CHANGES.map((change) => `--change=${change}`), archive, POSTGRES);
  const store = `${labNodePaths(lab.lab.name, "m1").stateDir}/images`;
  // Blobs stay there until a background sync ends.
  await eventually(() => readdirSync(`${store}/content/incoming`).length === 0 || undefined);
  return store;
}
