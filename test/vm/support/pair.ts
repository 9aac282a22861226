// Two virtual machines for one test file, and the network between them. They are removed when the file ends.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { onInterrupt } from "../../support/interrupt.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { programDisk, systemDisk } from "./disks.ts";
import { Machine, PATIENCE_MS } from "./machine.ts";
import { Wire } from "./network.ts";

export const INSTALL = "/root/tsswarm-*/install.sh";

export interface Pair {
  readonly net: Wire;
  readonly first: Machine;
  readonly second: Machine;
  readonly both: <T>(work: (machine: Machine) => Promise<T>) => Promise<T[]>;
}

/** Call it at the top of a test file. The machines run Debian, without tsswarm. */
export async function bootPair(): Promise<Pair> {
  const folder = mkdtempSync(join(tmpdir(), "tsswarm-vm-"));
  const opened: { close(): Promise<void> }[] = [];
  const close = async (): Promise<void> => {
    for (const each of opened.splice(0).reverse()) await each.close();
    rmSync(folder, { recursive: true, force: true });
  };
  after(close);
  onInterrupt(close);

  const system = await systemDisk();
  const program = await programDisk(folder);
  const net = await Wire.open(2);
  opened.push(net);
  const first = await Machine.create({ number: 1, wire: net, system, program, folder });
  const second = await Machine.create({ number: 2, wire: net, system, program, folder });
  opened.push(first, second);
  const both: Pair["both"] = (work) => Promise.all([first, second].map(work));
  await both((machine) => machine.powerOn());
  return { net, first, second, both };
}

/** Installs tsswarm from its archive, and returns what the installer printed. */
export async function install(machine: Machine): Promise<string> {
  await machine.until("mountpoint -q /mnt || mount /dev/vdb /mnt", () => true);
  return machine.must(`tar -C /root -xzf /mnt/tsswarm-*.tar.gz && ${INSTALL}`);
}

/** Makes the first machine a manager and the second its worker. */
export async function formCluster({ first, second }: Pair): Promise<void> {
  // An emulated machine may take longer than the command waits, and needs a longer heartbeat period.
  const inSwarm = "tsswarm info | grep -q 'Swarm: *active'";
  await first.until(`${inSwarm} || tsswarm swarm init --dispatcher-heartbeat 60s`, () => true);
  const token = await first.tsswarm("swarm", "join-token", "-q", "worker");
  await second.until(`${inSwarm} || tsswarm swarm join --token ${token.trim()} ${first.address}:2377`, () => true);
  await eventually(
    async () => ((await first.tsswarm("node", "ls")).match(/ Ready /g)?.length === 2 ? true : undefined),
    () => "two nodes are ready",
    { boundMs: PATIENCE_MS, stepMs: 1000 },
  );
}
