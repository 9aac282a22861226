// Moves, backups, volumes with a size and plugins during an upgrade from 0.2.0, and a downgrade after a move.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { MockPlugin } from "../../support/servers/mock-plugin.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "volmov", release: "0.2.0", managers: 1, workers: 2 });
const { current, earlier, lab } = mixed;
const QUICK = ["-d", "--stop-signal", "SIGKILL", "--restart-delay", "100ms"];
const PASSPHRASE = `${lab.scratch}/passphrase`;
const DESTINATION = ["volume", "destination", "add", "safe", `${lab.scratch}/safe`, "--passphrase-file", PASSPHRASE];
const SIZED = service("sized", "w2", "src=sized,dst=/data,volume-opt=size=128M");
mkdirSync(`${lab.scratch}/safe`);
writeFileSync(PASSPHRASE, "a passphrase for the test");

/** Its task appends its node's name to /data/log. */
function service(name: string, node: string, mount: string): readonly string[] {
  const flags = ["--name", name, "--constraint", `node.hostname==${node}`, "--hostname", "{{.Node.Hostname}}"];
  const script = "hostname >> /data/log; exec sleep 1000";
  return ["service", "create", ...QUICK, ...flags, "--mount", mount, DEMO, "sh", "-c", script];
}

async function refused(words: readonly string[], reason: RegExp): Promise<void> {
  const { code, stderr } = await lab.tsswarm("m1", words);
  assert.notEqual(code, 0, words.join(" "));
  assert.match(stderr, reason);
}

async function untilPrints(words: readonly string[], expected: RegExp): Promise<void> {
  let text = "";
  const look = async (): Promise<true | undefined> => {
    const { stderr, stdout } = await lab.tsswarm("m1", words);
    text = stdout + stderr;
    return expected.test(text) || undefined;
  };
  await eventually(look, () => text, { boundMs: 30_000, stepMs: 300 });
}

const logOn = (node: string): string =>
  readFileSync(`${labNodePaths(lab.lab.name, node).stateDir}/volumes/data/_data/log`, "utf8");

const socket = `${labNodePaths(lab.lab.name, "w1").runDir}/plugins/mock.sock`;
const plugin = new MockPlugin({ socket, dir: `${lab.scratch}/plugin` });
await plugin.start();
after(() => plugin.stop());

test("a cluster that uses none of this can be downgraded after its only manager was upgraded", async () => {
  await mixed.upgrade("m1");
  await current("m1", "node", "update", "--label-add", "seen=yes", "w1");
  await mixed.takeBack("m1");
  assert.equal(await earlier("m1", "node", "inspect", "-f", "{{.Spec.Labels.seen}}", "w1"), "yes\n");
});

test("an older leader refuses moves, destinations and sizes", async () => {
  await refused(["volume", "move", "data", "w2"], /upgrade/);
  await refused(["node", "drain", "--move-volumes", "w1"], /upgrade/);
  await refused(DESTINATION, /upgrade/);
  await refused(SIZED, /a volume with a size needs tsswarm 0\.3\.0 or later/);
});

test("a plugin that a node reported before the cluster stored any new data gets tasks", async () => {
  await mixed.upgrade("m1");
  await mixed.upgrade("w1");
  await current("m1", ...service("far", "w1", "src=far,dst=/data,volume-driver=mock"));
  await untilPrints(["service", "ps", "--no-trunc", "far"], /Running +Running/);
  assert.equal(plugin.mounts.size, 1);
});

test("nothing moves to or from an older worker, and it gets no volume with a size", async () => {
  await current("m1", ...service("db", "w2", "src=data,dst=/data"));
  await lab.untilRunning("db", 1);
  await current("m1", "service", "update", "-d", "--constraint-rm", "node.hostname==w2", "db");
  await current("w1", "volume", "create", "newer");
  const isOld = /node w2 runs a release older than 0\.3\.0; upgrade it/;
  await untilPrints(["volume", "ls", "--cluster", "-q"], /^data$[^]*^newer$/m);
  await refused(["volume", "move", "data", "w1"], isOld);
  await refused(["volume", "move", "newer", "w2"], isOld);
  await current("m1", ...DESTINATION);
  await refused(["volume", "backup", "data"], isOld);
  await current("m1", ...SIZED);
  await untilPrints(["why", "sized"], /needs tsswarm 0\.3\.0 or later/);
});

test("after the upgrade, the volume that 0.2.0 created is backed up and moved, and the size works", async () => {
  await mixed.upgrade("w2");
  await untilPrints(["service", "ps", "--no-trunc", "sized"], /Running +Running/);
  await current("m1", "volume", "backup", "data");
  await current("m1", "volume", "move", "data", "w1");
  await eventually(
    () => logOn("w1") === "w2\nw1\n" || undefined,
    () => logOn("w1"),
  );
  await lab.remove("sized");
});

test("a downgraded worker neither serves nor replaces a copy that has moved away, or a volume with a size", async () => {
  await mixed.takeBack("w2");
  for (const name of ["data", "sized"])
    await assert.rejects(earlier("w2", "run", "--rm", "-v", `${name}:/data`, DEMO, "true"), /volume\.json is damaged/);
  await earlier("w2", "volume", "prune", "-af");
  assert.equal(logOn("w2"), "w2\n");
  await mixed.upgrade("w2");
  await current("m1", "volume", "move", "data", "w2");
  await eventually(
    () => logOn("w2") === "w2\nw1\nw2\n" || undefined,
    () => logOn("w2"),
  );
});
