// What tasks of the preceding release have written survives their replacement, also while the upgrade is unfinished.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "kept", managers: 2, workers: 0 });
const { lab } = mixed;
const dir = `${lab.scratch}/shop`;
const UP = ["up", "--resolve-image=never", "-f", `${dir}/compose.yml`];
const UP_PAIR = ["up", "--resolve-image=never", "-f", `${dir}/pair.yml`, "-p", "pair"];

const deploy = {
  update_config: { monitor: "100ms" },
  restart_policy: { delay: "100ms" },
  placement: { constraints: ["node.hostname==m1"] },
};
const binding = (name: string, script: string) => ({
  image: DEMO,
  command: ["sh", "-c", `${script}; until rm /tmp/crash 2>/dev/null; do sleep 0.1; done; exit 1`],
  volumes: [`./${name}.txt:/file`],
  deploy,
});
const services = {
  crash: binding("crash", "trap exit TERM"),
  late: binding("late", "trap 'echo late >>/file; exit' TERM"),
  first: binding("first", "trap exit TERM"),
  idle: binding("idle", "trap exit TERM"),
};

const sh = (service: string, script: string): Promise<string> =>
  mixed.current("m1", "exec", `${service}.1`, "sh", "-c", script);
const taskOf = async (service: string): Promise<string> => (await lab.untilRunning(service, 1))[0]?.id ?? "";

async function crash(service: string): Promise<void> {
  const before = await taskOf(service);
  await sh(service, "touch /tmp/crash");
  await eventually(
    async () => ((await taskOf(service)) === before ? undefined : true),
    () => `${service} restarts`,
  );
}

test("bound files and anonymous volumes outlive their tasks while a manager of the earlier release is left", async () => {
  mkdirSync(dir);
  writeFileSync(`${dir}/compose.yml`, JSON.stringify({ services }));
  for (const name of Object.keys(services)) writeFileSync(`${dir}/${name}.txt`, "seed\n");
  await mixed.earlier("m1", ...UP);
  const web = { ...services.late, deploy: { ...deploy, replicas: 2 } };
  writeFileSync(`${dir}/pair.yml`, JSON.stringify({ services: { web } }));
  await mixed.earlier("m1", ...UP_PAIR);
  const flags = ["-q", "--no-resolve-image", "--update-monitor=100ms", "--constraint=node.hostname==m1"];
  await mixed.earlier("m1", "service", "create", ...flags, "--mount=dst=/data", "--name=db", DEMO);
  await mixed.earlier("m1", "exec", "db.1", "sh", "-c", "echo rows >/data/table");
  await mixed.earlier("m1", "exec", "shop_crash.1", "sh", "-c", "echo before >>/file");
  const ids = [await taskOf("db"), await taskOf("shop_crash")];
  await mixed.upgrade("m1");
  await mixed.lead("m1");
  await sh("shop_crash", "echo after >>/file");
  assert.deepEqual([await taskOf("db"), await taskOf("shop_crash")], ids);

  await crash("shop_crash");
  assert.equal(await sh("shop_crash", "cat /file"), "seed\nbefore\nafter\n");
  for (const service of ["shop_late", "shop_idle", "db"])
    await mixed.current("m1", "service", "update", "-q", "--force", service);
  assert.equal(await sh("shop_late", "cat /file"), "seed\nlate\n");
  await mixed.current("m1", "service", "rollback", "-q", "shop_late");
  assert.equal(await sh("shop_late", "cat /file"), "seed\nlate\nlate\n");
  assert.equal(await sh("db", "cat /data/table"), "rows\n");
  assert.doesNotMatch(await mixed.current("m1", "volume", "ls", "-q"), /idle/);
});

test("a service with a host path scales to 0 and back meanwhile, and its removal asks first", async () => {
  const mount = `--mount=type=bind,src=${dir},dst=/data`;
  await mixed.current(
    "m1",
    "service",
    "create",
    "-q",
    "--no-resolve-image",
    "--update-monitor=100ms",
    mount,
    "--name=host",
    DEMO,
  );
  const nodeOf = async (): Promise<string | undefined> => (await lab.untilRunning("host", 1))[0]?.nodeId;
  const before = await nodeOf();
  for (const replicas of [0, 1]) await mixed.current("m1", "service", "scale", `host=${replicas}`);
  assert.equal(await nodeOf(), before);
  await mixed.current("m1", "service", "scale", "host=0");
  await assert.rejects(mixed.current("m1", "service", "rm", "host"), /finish the upgrade first/);
  await mixed.current("m1", "service", "rm", "--yes", "host");
  await lab.until((view) => (view.service("host") === undefined && view.tasks("host").length === 0 ? true : undefined));
});

test("the earlier release takes over again, and replaces no task", async () => {
  const ids = [await taskOf("db"), await taskOf("shop_crash")];
  await mixed.takeBack("m1");
  assert.deepEqual([await taskOf("db"), await taskOf("shop_crash")], ids);
  await crash("shop_crash");
  assert.equal(await sh("shop_crash", "cat /file"), "seed\nbefore\nafter\n");
});

test("the first up keeps the writes without a question", async () => {
  for (const node of mixed.nodes) await mixed.upgrade(node);
  await sh("shop_first", "echo mine >>/file");
  writeFileSync(`${dir}/idle.txt`, "edited\n");
  await mixed.current("m1", ...UP);
  const files = await Array.fromAsync(Object.keys(services), (name) => sh(`shop_${name}`, "cat /file"));
  assert.deepEqual(files, ["seed\nbefore\nafter\n", "seed\nlate\nlate\nlate\n", "seed\nmine\n", "edited\n"]);
  writeFileSync(`${dir}/first.txt`, "edited\n");
  assert.match((await lab.tsswarm("m1", UP)).stderr, /first\.txt has changed both here and in volume/);
  await mixed.current("m1", ...UP, "--replace", "./first.txt", "--yes");
  assert.equal(await sh("shop_first", "cat /file"), "edited\n");
});

test("a replica that first writes as the first up stops it keeps its copy, and the next up asks", async () => {
  const failed = await lab.tsswarm("m1", UP_PAIR);
  assert.match(failed.stdout + failed.stderr, /first wrote to \/file during the update/);
  assert.equal(failed.code, 1);
  await lab.untilRunning("pair_web", 2);
  const read = (slot: number): Promise<string> => mixed.current("m1", "exec", `pair_web.${slot}`, "cat", "/file");
  assert.deepEqual([await read(1), await read(2)].sort(), ["seed\n", "seed\nlate\n"]);
  const asked = await lab.tsswarm("m1", UP_PAIR);
  assert.match(asked.stdout + asked.stderr, /stays in volume pair_web_copy/);
  await mixed.current("m1", ...UP_PAIR, "--yes");
  assert.equal(await read(1), "seed\n");
});
