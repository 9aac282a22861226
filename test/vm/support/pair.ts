// The virtual machines of one test file, usually two, and the network between them. They are removed when the file ends.

import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after } from "node:test";
import { onInterrupt } from "../../support/interrupt.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { programDisk, systemDisk } from "./disks.ts";
import { Machine, PATIENCE_MS } from "./machine.ts";
import { Wire } from "./network.ts";
import { RUN_NAME, staleEntries } from "./run-name.ts";
import { RECIPES, type SystemName } from "./systems.ts";

export const INSTALL = "/root/tsswarm-*/install.sh";
const MOUNT_PACKAGES = "mountpoint -q /mnt || mount /dev/vdb /mnt";
const CLOCK_SAMPLES = 4;
export const IN_SWARM = "tsswarm info | grep -q 'Swarm: *active'";

export interface Pair {
  /** A temporary directory that is removed with the machines. */
  readonly folder: string;
  readonly net: Wire;
  readonly first: Machine;
  readonly second: Machine;
  readonly both: <T>(work: (machine: Machine) => Promise<T>) => Promise<T[]>;
}

interface Machines {
  readonly folder: string;
  readonly net: Wire;
  readonly machines: Machine[];
}

type Prepare = (machines: readonly Machine[], folder: string) => Promise<void>;

/**
 * Call it at the top of a test file. The machines run Debian, without tsswarm. Their second disk has the packages, unless
 * `prepare` writes to their own disks before they boot, which takes seconds instead of minutes.
 */
export function bootMachines(name: SystemName, count: number, prepare?: Prepare): Promise<Machines> {
  return startMachines({ name, count, prepare }, (close) => {
    after(close);
    onInterrupt(close);
  });
}

/** The same outside a test. `onOpen` gets the function that removes the machines, before any of them exists. */
export async function startMachines(
  {
    name,
    count,
    prepare,
  }: { readonly name: SystemName; readonly count: number; readonly prepare: Prepare | undefined },
  onOpen: (close: () => Promise<void>) => void,
): Promise<Machines> {
  for (const stale of staleEntries(tmpdir())) rmSync(join(tmpdir(), stale), { recursive: true, force: true });
  const folder = join(tmpdir(), RUN_NAME);
  mkdirSync(folder, { mode: 0o700 });
  const opened: { close(): Promise<void> }[] = [];
  const close = async (): Promise<void> => {
    for (const each of opened.splice(0).reverse()) await each.close();
    rmSync(folder, { recursive: true, force: true });
  };
  onOpen(close);

  const system = await systemDisk(name);
  const program = prepare === undefined ? await programDisk(folder, RECIPES[name]) : undefined;
  const net = await Wire.open(count);
  opened.push(net);
  const machines: Machine[] = [];
  for (let number = 1; number <= count; number++) {
    const machine = await Machine.create({ number, wire: net, system, program, folder });
    machines.push(machine);
    opened.push(machine);
  }
  await prepare?.(machines, folder);
  await Promise.all(machines.map((machine) => machine.powerOn()));
  return { folder, net, machines };
}

export async function bootPair(name: SystemName = "debian-12"): Promise<Pair> {
  const { folder, net, machines } = await bootMachines(name, 2);
  const [first, second] = machines;
  assert.ok(first !== undefined && second !== undefined);
  return { folder, net, first, second, both: (work) => Promise.all(machines.map(work)) };
}

/** Each machine reads its clock at boot only to the second, which `network doctor` reports. */
export async function synchronizeClocks({ first, second }: Pick<Pair, "first" | "second">): Promise<void> {
  const aheadMs = async (machine: Machine): Promise<number> => {
    const samples: number[] = [];
    for (let count = 0; count < CLOCK_SAMPLES; count++)
      samples.push(Number(await machine.must("date +%s%3N")) - Date.now());
    // The fastest response is the most accurate.
    return Math.max(...samples);
  };
  const differenceMs = (await aheadMs(first)) - (await aheadMs(second));
  await second.must(`date -s '${differenceMs / 1000} seconds'`);
}

/** Installs tsswarm from its archive, and returns what the installer printed. */
export async function install(machine: Machine): Promise<string> {
  await machine.until(MOUNT_PACKAGES, () => true);
  return machine.must(`tar -C /root -xzf /mnt/tsswarm-*.tar.gz && ${INSTALL}`);
}

/** Installs tsswarm from its Debian package, which must start the daemon. */
export async function installDeb(machine: Machine, dpkgFlags = ""): Promise<void> {
  await machine.until(MOUNT_PACKAGES, () => true);
  await machine.must(`dpkg ${dpkgFlags} -i /mnt/tsswarm_*.deb && systemctl is-active tsswarmd`);
}

/** An emulated machine may take longer than the command waits, and needs a longer heartbeat period. */
export async function initCluster(machine: Machine): Promise<void> {
  await machine.until(
    `tsswarm swarm init --dispatcher-heartbeat 60s --encrypt-data-path=false || ${IN_SWARM}`,
    () => true,
  );
}

/** Makes the first machine a manager and the second its worker. */
export async function formCluster({ first, second }: Pick<Pair, "first" | "second">): Promise<void> {
  await initCluster(first);
  const token = await first.tsswarm("swarm", "join-token", "-q", "worker");
  await second.until(`tsswarm swarm join --token ${token.trim()} ${first.address}:2377 || ${IN_SWARM}`, () => true);
  await eventually(
    async () => ((await first.tsswarm("node", "ls")).match(/ Ready /g)?.length === 2 ? true : undefined),
    () => "two nodes are ready",
    { boundMs: PATIENCE_MS, stepMs: 1000 },
  );
}
