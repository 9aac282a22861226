// overlay2 on an LVM thin volume with XFS project quotas, a daemon in a container on cgroup v2, and btrfs quotas on a
// kernel that keeps the groups of deleted subvolumes. The tests build on each other in order.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { must } from "./support/disks.ts";
import { bootMachines, initCluster, installDeb } from "./support/pair.ts";
import { DEMO } from "./support/web-service.ts";

const STATE = "/var/lib/tsswarm";
/** Prints how many MiB of 40 fit, and then uses up the last blocks. */
const FILL = `rm -f /big /rest && { dd if=/dev/zero of=/big bs=1M count=40; dd if=/dev/zero of=/rest bs=4k count=512
  echo $(($(stat -c %s /big) >> 20)); } 2>/dev/null`;

const { folder, machines } = await bootMachines("debian-12-storage", 1);
const machine = machines[0] ?? assert.fail("no machine");

const cli = (line: string, ...rest: readonly string[]): Promise<string> => machine.tsswarm(...line.split(" "), ...rest);
const remount = (options: string): Promise<string> =>
  machine.must(
    `systemctl stop tsswarmd && umount ${STATE} && mount -o ${options} /dev/vg/state ${STATE} && systemctl start tsswarmd`,
  );

/** The used blocks of each project but the default one. */
async function projects(): Promise<readonly number[]> {
  const report = await machine.must(`xfs_quota -xc 'report -pnN' ${STATE}`);
  return [...report.matchAll(/^#[1-9]\d*\s+(\d+)/gm)].map(([, used]) => Number(used));
}

function assertFilled(output: string, limitMiB: number): void {
  assert.ok(Number(output) >= limitMiB - 2 && Number(output) <= limitMiB, `${output} MiB fit in ${limitMiB}`);
}

test("a node on a thin volume picks overlay2, and rejects a size while quotas are off", async () => {
  await machine.must(`set -e; truncate -s 1G /pv; vgcreate vg $(losetup -f --show /pv)
    lvcreate --config 'global/thin_check_executable=""' --monitor n -L 800M -T vg/pool -V 4G -n state
    mkfs.xfs -q /dev/vg/state; mount --mkdir /dev/vg/state ${STATE}`);
  await installDeb(machine);
  await machine.forwardDockerApi();
  assert.match(await cli("info"), /Storage Driver:\s+overlay2\n[^]*Backing Filesystem:\s+xfs/);
  await cli("image load --demo");
  await assert.rejects(cli(`create --storage-opt size=20m ${DEMO}`), /prjquota.*project quotas are off/);
  await cli(`run --name old ${DEMO} sh -c`, FILL);
});

test("with quotas, new containers get their own limit or the default", async () => {
  await machine.must(
    `mkdir -p /etc/tsswarm; echo '{"storage-opts": ["overlay2.size=30m"]}' > /etc/tsswarm/daemon.json`,
  );
  await remount("prjquota");
  assert.equal(await cli("start -a old"), "40\n");
  assertFilled(await cli(`run --name own --storage-opt size=20m ${DEMO} sh -c`, FILL), 20);
  const changes = "rm -r /var /bin/vi && mkdir /var && ln -s a /l && mv /l /etc && echo >> /etc/group";
  assertFilled(await cli(`run --rm --userns private ${DEMO} sh -c`, `${changes} && ${FILL}`), 30);
});

test("after a remount, a full container can be read, starts, deletes its files and has the same limit", async () => {
  await remount("prjquota");
  assert.match(await cli("cp own:/etc/group -"), /root:/);
  assertFilled(await cli("start -a own"), 20);
});

test("tasks get the default limit, each in a project that a removed container released", async () => {
  await cli("rm own");
  await eventually(async () => (await projects()).join() === "0,0" || undefined);
  await initCluster(machine);
  await cli(`service create --name web --replicas 2 ${DEMO}`);
  for (const task of ["web.1", "web.2"]) assertFilled(await cli(`exec ${task} sh -c`, FILL), 30);
  assert.equal((await projects()).length, 2);
});

test("a daemon in a container picks vfs and applies cgroup limits", async () => {
  const binds = ["/usr/lib", "/lib", "/lib64"].map((dir) => `--volume=${dir}:${dir}:ro`);
  const bin = "/usr/lib/tsswarm/deploy/bin";
  await cli("run -d --name inner --privileged --init --storage-opt size=0", ...binds, DEMO, `${bin}/tsswarmd`);
  const log = await eventually(
    async () => {
      const text = await machine.tsswarmScript("tsswarm logs inner 2>&1");
      return /\bready\b|^tsswarmd?: /m.test(text) ? text : undefined;
    },
    () => "the inner daemon starts",
    { boundMs: 120_000, stepMs: 2000 },
  );
  assert.match(log, /driver=vfs[^]*\bready\b/);
  await cli(`exec inner ${bin}/tsswarm image load --demo`);
  assert.equal(await cli(`exec inner ${bin}/tsswarm run -m 64m ${DEMO} cat /sys/fs/cgroup/memory.max`), "67108864\n");
  assert.equal(await cli("exec inner cat /proc/self/cgroup"), "0::/init\n");
});

test("on btrfs, the daemon removes the quota groups of deleted subvolumes, and no others", async () => {
  await cli("rm -f inner");
  await cli("swarm leave --force");
  const disk = await must([
    "sh",
    "-ec",
    `cd ${folder}; truncate -s 512M btrfs; mkfs.btrfs -q btrfs >&2; tar -Scz btrfs | base64 -w0`,
  ]);
  await machine.must(`set -e; systemctl stop tsswarmd; echo ${disk.stdout} | base64 -d | tar -C / -xz
    mount -o loop,commit=1 /btrfs ${STATE}; echo '{"storage-driver": "btrfs"}' > /etc/tsswarm/daemon.json
    systemctl start tsswarmd`);
  const groups = async () => (await machine.must("ls -d /sys/fs/btrfs/*/qgroups/0_*")).split("\n");
  await cli("image load --demo");
  const written = Number(await cli(`run --storage-opt size=20m ${DEMO} sh -c`, FILL));
  assert.ok(written > 10 && written <= 20, `${written} MiB fit in 20`);
  const used = await groups();
  await cli(`run --rm ${DEMO} true`);
  const withDeleted = await groups();
  assert.equal(withDeleted.length, used.length + 1);
  // The daemon sweeps at startup, and the kernel deletes subvolumes in the background.
  await eventually(async () => {
    await machine.must("sync; systemctl restart tsswarmd");
    // Each start tests user namespaces in a new subvolume, whose group the next sweep removes.
    return (await groups()).filter((group) => withDeleted.includes(group)).join() === used.join() || undefined;
  });
});
