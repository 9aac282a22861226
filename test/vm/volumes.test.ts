// Moves, backups and replicas on two Debian 13 VMs: systemd, cgroup v2, btrfs as a module, and real power cuts, which
// discard what has not been synced. Each test needs the ones before it.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Machine } from "./support/machine.ts";
import { bootPair, formCluster, installDeb } from "./support/pair.ts";
import { isRunning, untilTasks } from "./support/tasks.ts";
import { DEMO } from "./support/web-service.ts";

const VOLUMES = "/var/lib/tsswarm/volumes";

const pair = await bootPair("debian-13");
const { first, second, both } = pair;

const sumOf = (machine: Machine, volume: string) => machine.must(`sha256sum < ${VOLUMES}/${volume}/_data/file`);

async function create(machine: Machine, volume: string, options = "") {
  const other = machine === first ? second : first;
  const script = "[ -e /data/file ] || head -c 2000000 /dev/urandom > /data/file; trap exit TERM; sleep 9999 & wait";
  const flags = ["--name", volume, "--mount", `source=${volume},target=/data${options}`];
  await first.tsswarm("node", "update", "--availability=pause", other.name);
  await first.tsswarm("service", "create", ...flags, DEMO, "sh", "-c", script);
  await first.tsswarm("node", "update", "--availability=active", other.name);
  await machine.until(`stat -c %s ${VOLUMES}/${volume}/_data/file`, (size) => size === "2000000\n");
  return sumOf(machine, volume);
}

test("doctor finds the engines", async () => {
  await both((machine) => installDeb(machine));
  for (const name of ["rsync", "restic", "btrfs"])
    assert.match(await first.must("tsswarm doctor"), new RegExp(`^ok +${name} `, "m"));
  await Promise.all([formCluster(pair), first.tsswarm("image", "load", "--demo")]);
});

test("a running service's plain volume is backed up and restored", async () => {
  const sum = await create(first, "plain");
  await first.must(`mkdir /srv/backups && echo "a passphrase for the tests" |
    tsswarm volume destination add disk /srv/backups --passphrase-file -`);
  await first.tsswarm("volume", "backup", "plain");
  await first.tsswarm("volume", "restore", "plain", "--as", "restored", "--node", first.name);
  assert.equal(await sumOf(first, "restored"), sum);
});

test("moved volumes survive a power cut right after the move", async () => {
  const sums = { plain: await sumOf(first, "plain"), sized: await create(first, "sized", ",volume-opt=size=200M") };
  for (const volume of ["plain", "sized"]) await first.tsswarm("volume", "move", volume, second.name);
  await second.powerOff();
  await second.powerOn();
  for (const [volume, sum] of Object.entries(sums)) {
    // The task keeps its ID if the power failed before its container was on disk.
    await second.until("tsswarm ps --format {{.Names}}", (names) => names?.includes(`${volume}.1.`) === true);
    assert.equal(await sumOf(second, volume), sum);
  }
});

test("a replica takes over from a machine without power, which keeps its copy as a snapshot", async () => {
  const sum = await create(
    second,
    "copied",
    ",volume-opt=size=200M,volume-opt=replicas=2,volume-opt=replica-interval=10s",
  );
  await first.until(
    `sha256sum < "$(tsswarm volume snapshots copied --format {{.Path}} | grep . | tail -1)/file"`,
    (found) => found === sum,
  );
  await second.powerOff();
  await first.until("tsswarm node ls", (nodes) => / Down /.test(nodes ?? ""));
  await first.tsswarm("volume", "failover", "copied", "--force");
  assert.equal(await sumOf(first, "copied"), sum);
  await second.powerOn();
  await second.until("tsswarm volume snapshots copied --format {{.Kind}}", (kinds) => /^kept$/m.test(kinds ?? ""));
  await untilTasks(
    first,
    "copied",
    (tasks) =>
      tasks
        .filter(isRunning)
        .map(({ Node }) => Node)
        .join() === first.name,
  );
});
