// `--data-from` on real nodes: what a scrub can reach, what its copy contains, and that a failure leaves nothing.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "dfrom", managers: 1, workers: 1 });
const volumesOn = (node: string): string => `${labNodePaths(lab.lab.name, node).stateDir}/volumes`;
const fileOn = (node: string, volume: string, name: string): string => `${volumesOn(node)}/${volume}/_data/${name}`;
const read = (node: string, volume: string, name = "rows"): string => readFileSync(fileOn(node, volume, name), "utf8");

const SCRUB = `
          set -e
          test ! -e /sys/class/net/eth0
          if test -e /db/broken; then cat /db/rows; exit 3; fi
          if test -e /db/slow; then echo half >> /db/log; sleep 4; fi
          echo "$$(cat /wal/id)@example.com" > /db/rows`;

const STACK = `services:
  db:
    image: tsswarm/demo:1
    command: [sh, -c, "cat /db/rows > /db/seen; exec sleep 1000"]
    stop_grace_period: 100ms
    volumes: [data:/db, wal:/wal]
    deploy:
      placement: {constraints: ["node.hostname==\${NODE}"]}
      update_config: {monitor: 100ms}
    x-tsswarm:
      scrub:
        command: |${SCRUB}
  web:
    image: tsswarm/demo:1
    command: [sleep, "1000"]
    stop_grace_period: 100ms
    volumes: [files:/files]
    deploy:
      placement: {constraints: ["node.hostname==\${NODE}"]}
volumes:
  data:
    driver_opts: {size: 256M}
  wal:
    driver_opts: {size: 256M}
  files:
`;

/** The words of an `up` whose tasks run on that node. */
function up(stack: string, node: string, ...flags: string[]): string[] {
  const file = `${lab.scratch}/${node}.yml`;
  writeFileSync(file, STACK.replaceAll("${NODE}", node));
  return ["up", "-f", file, "-p", stack, ...flags];
}

const trashed = async (): Promise<string[]> => (await lab.run("trash", "ls", "-q")).split("\n").filter(Boolean).sort();

const FROM = ["--data-from", "production"];

test("a plain volume without a backup fails the deploy before it changes anything", async () => {
  await lab.run(...up("production", "m1"));
  writeFileSync(fileOn("m1", "production_data", "rows"), "alice@real.example\n");
  writeFileSync(fileOn("m1", "production_wal", "id"), "7");
  writeFileSync(fileOn("m1", "production_files", "logo"), "png");
  const { code, stderr } = await lab.tsswarm("m1", up("pr-7", "m1", ...FROM));
  assert.match(stderr, /run "tsswarm volume backup production_files"/);
  assert.equal(code, 1);
  assert.doesNotMatch(await lab.run("stack", "ls"), /pr-7/);
  const { scratch } = lab;
  mkdirSync(`${scratch}/disk`);
  writeFileSync(`${scratch}/passphrase`, "correct horse battery staple");
  await lab.run(
    "volume",
    "destination",
    "add",
    "disk",
    `${scratch}/disk`,
    "--passphrase-file",
    `${scratch}/passphrase`,
  );
  await lab.run("volume", "backup", "production_files");
});

test("a preview on another node starts on scrubbed data, and keeps it in the next deploy", async () => {
  assert.match(await lab.run(...up("pr-7", "w1", ...FROM, "--plan")), /Filling volume pr-7_data from a snapshot/);
  const out = await lab.run(...up("pr-7", "w1", ...FROM, "--expires", "1h"));
  assert.match(out, /pr-7_data from a snapshot of production_data \(20.*Z\), scrubbed by production_db/);
  assert.match(out, /pr-7_files from backup \w+ of production_files .*, not scrubbed/);
  assert.equal(read("w1", "pr-7_data", "seen"), "7@example.com\n");
  assert.equal(read("w1", "pr-7_files", "logo"), "png");
  assert.equal(read("m1", "production_data"), "alice@real.example\n");
  writeFileSync(fileOn("w1", "pr-7_data", "rows"), "edited");
  assert.match(await lab.run(...up("pr-7", "w1", ...FROM)), /Volume pr-7_data keeps its data/);
  assert.equal(read("w1", "pr-7_data"), "edited");
});

test("a refresh whose node restarts during the scrub repeats it on a fresh copy", async () => {
  writeFileSync(fileOn("m1", "production_data", "slow"), "");
  const staged = `${volumesOn("w1")}/.staged`;
  const refreshed = lab.run(...up("pr-7", "w1", ...FROM, "--refresh-data"));
  await eventually(
    () => Promise.resolve(readdirSync(staged).find((id) => existsSync(`${staged}/${id}/_data/log`))),
    () => "the scrub to begin",
  );
  await lab.kill("w1");
  await lab.start("w1");
  assert.match(await refreshed, /copying again/);
  assert.equal(read("w1", "pr-7_data", "log"), "half\n");
  await eventually(
    async () => (await trashed()).length === 3 || undefined,
    () => "the three replaced volumes to be in the trash",
  );
  assert.equal(read("w1", "pr-7_data", "seen"), "7@example.com\n");
});

test("a failed scrub fails the deploy and leaves no copy, and an expiry deletes the others", async () => {
  const before = await trashed();
  writeFileSync(fileOn("m1", "production_data", "broken"), "");
  const { code, stderr } = await lab.tsswarm("m1", up("pr-8", "m1", ...FROM));
  assert.match(stderr, /the scrub failed.*\n.*exited with code 3: alice@real.example/);
  assert.equal(code, 1);
  await lab.run("stack", "expire", "pr-7");
  const remains = (): string[] =>
    ["m1", "w1"].flatMap((node) => [
      ...readdirSync(`${volumesOn(node)}/.staged`),
      ...readdirSync(volumesOn(node)).filter((name) => name.startsWith("pr-")),
    ]);
  await eventually(
    () => Promise.resolve(remains().length === 0 || undefined),
    () => `the removal of ${remains().join()}`,
  );
  assert.deepEqual(await trashed(), before);
});

test("a volume whose home is down is copied from its replica", async () => {
  const deploy = (stack: string, options: string, constraints: string, ...flags: string[]): Promise<string> => {
    const file = `${lab.scratch}/replica.yml`;
    const service = `{image: "tsswarm/demo:1", command: [sh, -c, "test -e /db/rows || echo ${stack} > /db/rows; exec sleep 1000"], stop_grace_period: 100ms, volumes: ["data:/db"], deploy: {placement: {constraints: [${constraints}]}}}`;
    writeFileSync(file, `services:\n  db: ${service}\nvolumes:\n  data: {driver_opts: {${options}}}\n`);
    return lab.run("stack", "deploy", "-c", file, stack, ...flags);
  };
  await deploy("bank", "size: 256M", "node.hostname==w1");
  await deploy("bank", "size: 256M, replicas: 2", "");
  const replica = `${volumesOn("m1")}/bank_data/pool/snapshots`;
  await eventually(
    () => Promise.resolve((existsSync(replica) && readdirSync(replica)[0]) || undefined),
    () => "the replica",
  );
  await lab.kill("w1");
  await eventually(
    async () => /Down/.test(await lab.run("node", "ls")) || undefined,
    () => "w1 to be down",
    { stepMs: 500 },
  );
  assert.match(await deploy("pr-9", "", "", "--data-from", "bank"), /pr-9_data from a replica of bank_data/);
  assert.equal(read("m1", "pr-9_data"), "bank\n");
});
