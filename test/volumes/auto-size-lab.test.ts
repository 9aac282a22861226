// Volumes with size=auto on two nodes with small disks: conversion, growth under a fast writer, and its limits.

import assert from "node:assert/strict";
import { rmSync, statSync, statfsSync } from "node:fs";
import { test } from "node:test";
import { labDir, labNodePaths } from "../../deploy/lab/lab.ts";
import { QUICK, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { MIB, sh } from "./support/sized.ts";

const lab = await openTestLab({ name: "auto", workers: 1 });
const IMAGE = "tsswarm/demo:1";

const dirOf = (node: string): string => `${labNodePaths(lab.lab.name, node).stateDir}/volumes`;
const fileMiB = (node: string, name = "data"): number =>
  (statSync(`${dirOf(node)}/${name}/btrfs.img`, { throwIfNoEntry: false })?.size ?? 0) / MIB;
const mount = (size: string, name = "data"): string =>
  `source=${name},target=/${name},volume-opt=size=${size},volume-opt=replicas=2,volume-opt=replica-interval=2s`;
const update = (size: string): Promise<string> =>
  lab.run("service", "update", "--update-monitor", "1s", "--mount-add", mount(size), "db");
const until = (isDone: () => boolean | Promise<boolean>, what: string): Promise<true> =>
  eventually(
    async () => (await isDone()) || undefined,
    () => what,
    { stepMs: 500 },
  );

async function optionsOn(node: string): Promise<Record<string, string>> {
  const { stdout } = await lab.tsswarm(node, ["volume", "inspect", "-f", "{{json .Options}}", "data"]);
  return JSON.parse(stdout) as Record<string, string>;
}

/** At the speed of the page cache. */
async function write(file: string, mib: number): Promise<string> {
  const words = ["exec", "db.1", "dd", "if=/dev/zero", `of=/data/${file}`, "bs=1M", `count=${mib}`, "conv=fsync"];
  const { code, stderr } = await lab.tsswarm("m1", words);
  return code === 0 ? "written" : stderr;
}

function usedShare(node: string): number {
  const { bavail, blocks } = statfsSync(dirOf(node));
  return 1 - bavail / blocks;
}

const untilAlert = (pattern: RegExp): Promise<true> =>
  until(async () => pattern.test(await lab.run("alert", "ls", "--format", "json")), `an alert matches ${pattern}`);

test("a converted volume and a new one fit their data and the small disks", async () => {
  for (const node of ["m1", "w1"]) {
    const disk = `${labDir(lab.lab.name)}/${node}.ext4`;
    await lab.stop(node);
    sh(`mkfs.ext4 -q -m0 ${disk} 3G && mount -o loop ${disk} ${dirOf(node)}`);
    await lab.start(node);
  }
  await lab.run("node", "update", "--availability", "pause", "w1");
  await lab.create("db", ...QUICK, "--mount", "source=data,target=/data", "--mount", mount("auto", "logs"), IMAGE);
  await running(lab, "db");
  await lab.run("node", "update", "--availability", "active", "w1");
  assert.equal(await write("old", 300), "written");
  await update("auto");
  assert.equal(statSync(`${dirOf("m1")}/data/_data/old`).size, 300 * MIB);
  assert.ok(fileMiB("m1") > 450 && fileMiB("m1") < 900, `${fileMiB("m1")} MiB`);
  assert.ok(fileMiB("m1", "logs") <= 384);
  await until(() => fileMiB("w1") >= fileMiB("m1"), "the replica exists");
});

test("it grows under a fast writer, and the replica follows", async () => {
  const task = await running(lab, "db");
  assert.equal(await write("import", 700), "written");
  assert.equal((await running(lab, "db")).id, task.id);
  await until(async () => {
    const [home, replica] = [await optionsOn("m1"), await optionsOn("w1")];
    return home.size === replica.size;
  }, "the replica has the home's size");
  assert.equal((await optionsOn("w1"))["max-size"], "auto");
  assert.ok(fileMiB("w1") > 1_000);
});

test("it changes to a stated size and back without a restart", async () => {
  const task = await running(lab, "db");
  await assert.rejects(update("256M"), /cannot shrink/);
  const { size } = await optionsOn("m1");
  await update(size);
  await until(async () => !("max-size" in (await optionsOn("m1"))), "the size is fixed");
  await update("auto");
  await until(async () => (await optionsOn("m1"))["max-size"] === "auto", "the size is automatic");
  assert.equal((await running(lab, "db")).id, task.id);
});

test("it stops at the replica's disk and then at its own, and an alert says so", async () => {
  const filler = `${dirOf("w1")}/.filler`;
  const { bavail, blocks, bsize } = statfsSync(dirOf("w1"));
  sh(`fallocate --length ${Math.floor(bavail - blocks * 0.115) * bsize} ${filler}`);
  const seen = (): Promise<string> => lab.run("volume", "ls", "--cluster", "--format", "{{.ReplicaAge}}");
  const filledAtMs = Date.now();
  await until(async () => Date.now() > filledAtMs + 6_000 && /^[0-3]s/m.test(await seen()), "the replica pulls");
  const before = fileMiB("m1");
  assert.match(await write("more", 3_000), /No space left/);
  assert.equal((await optionsOn("m1")).size, before % 1024 === 0 ? `${before / 1024}G` : `${before}M`);
  await untilAlert(/the disk of a replica is almost full/);
  rmSync(filler);
  await until(() => fileMiB("m1") > before + 128, "it grows again");
  assert.match(await write("rest", 3_000), /No space left/);
  await untilAlert(/the disk of (m1|a replica) is almost full/);
  assert.ok(usedShare("m1") > 0.7 && usedShare("m1") < 0.9, String(usedShare("m1")));
});
