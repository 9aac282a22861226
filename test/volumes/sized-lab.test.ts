// Volumes with a size on real nodes: standalone containers, reboots, and the old home's return after a failover.

import assert from "node:assert/strict";
import { existsSync, readFileSync, statfsSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { QUICK, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { MIB, sh } from "./support/sized.ts";

const lab = await openTestLab({ name: "sized", workers: 1, heartbeatPeriodMs: 1_000 });
const IMAGE = "tsswarm/demo:1";
const VOLUMES = `${labNodePaths(lab.lab.name, "w1").stateDir}/volumes`;

async function onW1(...words: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm("w1", words);
  assert.equal(code, 0, `${words.join(" ")}: ${stderr}`);
  return stdout.trim();
}

function untilOutput(node: string, words: readonly string[], pattern: RegExp): Promise<string> {
  let output = "";
  const matches = async (): Promise<string | undefined> => {
    output = (await lab.tsswarm(node, words)).stdout;
    return pattern.test(output) ? output : undefined;
  };
  return eventually(matches, () => `${words.join(" ")} prints ${pattern}, not ${output}`, { stepMs: 500 });
}

const hasLoopDevices = (): boolean => sh("losetup --list").includes(VOLUMES);

test("a standalone container uses a volume with a size, also after a power failure", async () => {
  await onW1("volume", "create", "-o", "size=128M", "files");
  await onW1("run", "-d", "--name", "web", "--restart", "always", "-v", "files:/data", IMAGE);
  await onW1("exec", "web", "sh", "-c", "mkdir /data/sub; echo hello > /data/sub/file");
  assert.equal(await onW1("exec", "web", "ls", "-A", "/data"), "sub");
  assert.equal(
    await onW1("volume", "inspect", "-f", "{{.Options.size}} {{.Mountpoint}}", "files"),
    `128M ${VOLUMES}/files/_data`,
  );
  assert.match(await onW1("system", "df", "-v"), /^files +1 +[\d.]+MB/m);
  await lab.powerOff("w1");
  await eventually(() => !hasLoopDevices() || undefined);
  await lab.start("w1");
  await untilOutput("w1", ["exec", "web", "cat", "/data/sub/file"], /hello/);
  const subpath = "type=volume,source=files,target=/sub,volume-subpath=sub";
  assert.equal(await onW1("run", "--rm", "--mount", subpath, IMAGE, "cat", "/sub/file"), "hello");
  await onW1("rm", "-f", "web");
  assert.match(await onW1("volume", "prune", "-af"), /^files$/m);
  await eventually(() => !hasLoopDevices() || undefined);
  assert.equal(existsSync(`${VOLUMES}/files`), false);
});

test("a returning home starts no container on its outdated copy, and keeps it as a snapshot", async () => {
  const mount = (size: string): string =>
    `source=data,target=/data,volume-opt=size=${size},volume-opt=replicas=2,volume-opt=replica-interval=10s`;
  await lab.run("node", "update", "--availability", "pause", "m1");
  await lab.create("db", ...QUICK, "--mount", mount("128M"), IMAGE);
  await lab.run("node", "update", "--availability", "active", "m1");
  await lab.run("service", "update", "--update-monitor", "1s", "--mount-add", mount("256M"), "db");
  const { bsize } = statfsSync(`${VOLUMES}/data/_data`);
  await eventually(() => statfsSync(`${VOLUMES}/data/_data`).blocks * bsize === 256 * MIB || undefined);
  const old = await running(lab, "db");
  await untilOutput("m1", ["volume", "ls", "--cluster", "--format", "{{.ReplicaAge}}"], /\ds/);
  await lab.cut("w1", "both");
  const append = "echo started >> /data/log; exec sleep 1000";
  await onW1("run", "-d", "--name", "tool", "--restart", "always", "-v", "data:/data", IMAGE, "sh", "-c", append);
  await eventually(() => existsSync(`${VOLUMES}/data/_data/log`) || undefined);
  await lab.powerOff("w1");
  await untilOutput("m1", ["volume", "ls", "--cluster"], /node down/);
  await lab.run("volume", "failover", "data", "--force");
  await running(lab, "db", old);

  await lab.start("w1");
  assert.match(
    (await lab.tsswarm("w1", ["run", "--rm", "-v", "data:/data", IMAGE, "true"])).stderr,
    /no leader has confirmed/,
  );
  await lab.heal("w1");
  const listed = await untilOutput("w1", ["volume", "snapshots", "data"], /kept.*\n.*received/);
  const [, id = "", path = ""] = /^(\w+) +kept +\S+ +(\S+)$/m.exec(listed) ?? [];
  assert.equal(readFileSync(`${path}/log`, "utf8"), "started\n");
  const received = /^(\w+) +received/m.exec(listed)?.[1] ?? "";
  assert.match(
    (await lab.tsswarm("w1", ["volume", "snapshots", "data", "--rm", received])).stderr,
    /used for replication/,
  );
  await onW1("volume", "snapshots", "data", "--rm", id);
  assert.equal(existsSync(path), false);

  await onW1("rm", "-f", "tool");
  await lab.run("volume", "move", "data", "w1");
  assert.equal(existsSync(`${VOLUMES}/data/_data/log`), false);
  await untilOutput("m1", ["volume", "ls", "--cluster"], /m1 .* replica/);
});

test("the files of a replica can be copied into a new volume after its node has left", async () => {
  await onW1("run", "--rm", "-v", "data:/data", IMAGE, "sh", "-c", "echo saved > /data/file");
  await lab.run("volume", "move", "data", "m1");
  await untilOutput("w1", ["volume", "snapshots", "data"], /PATH\n.*received.*\n$/);
  await onW1("swarm", "leave");
  assert.match((await lab.tsswarm("w1", ["run", "--rm", "-v", "data:/data", IMAGE, "true"])).stderr, /only a replica/);
  const path = await onW1("volume", "snapshots", "data", "--format", "{{.Path}}");
  await onW1("volume", "create", "rescued");
  sh(`cp -a ${path}/. ${VOLUMES}/rescued/_data`);
  assert.equal(await onW1("run", "--rm", "-v", "rescued:/data", IMAGE, "cat", "/data/file"), "saved");
});
