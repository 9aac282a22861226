// A daemon that stops during commit, cp or export leaves nothing paused, mounted or half-written.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { daemonPid } from "../../deploy/lab/process.ts";
import { eventually } from "./support/timeouts.ts";
import { Scripts } from "./support/scripts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "cut", workers: 0 });
const scripts = new Scripts(lab);
const { api } = scripts;
const { stateDir } = labNodePaths(lab.lab.name, "m1");

const until = (is: () => boolean | Promise<boolean>): Promise<true> =>
  eventually(async () => ((await is()) ? true : undefined), undefined, { stepMs: 2 });

async function statusOf(id: string): Promise<string> {
  return (await api.ok<{ State: { Status: string } }>(`GET /containers/${id}/json`)).State.Status;
}

/** Starts a slow commit without waiting for it. */
async function beginCommit(id: string): Promise<{ readonly failed: Promise<boolean> }> {
  const before = readdirSync(join(stateDir, "images/tmp")).length;
  const failed = api.call(`POST /commit?container=${id}&repo=cut`, {}).then(
    ({ status }) => status >= 400,
    () => true,
  );
  await until(() => readdirSync(join(stateDir, "images/tmp")).length > before);
  return { failed };
}

for (const end of ["stop", "kill"] as const) {
  test(`a commit's pause is undone after a daemon ${end}, and a user's pause stays`, async () => {
    const beat = join(lab.scratch, end);
    mkdirSync(beat);
    const [running, paused] = [await scripts.idle({ Binds: [`${beat}:/beat`] }), await scripts.idle()];
    await scripts.exec(running, "(while sleep 0.1; do echo >> /beat/file; done) > /dev/null 2>&1 &");
    // A sparse file takes no space in the container but is slow to commit.
    for (const id of [running, paused]) await scripts.exec(id, "truncate -s 2G /large");
    await api.ok(`POST /containers/${paused}/pause`);
    const commits = [await beginCommit(paused), await beginCommit(running)];
    await until(async () => (await statusOf(running)) === "paused");
    await lab[end]("m1");
    if (end === "stop") {
      writeFileSync(join(beat, "file"), "");
      await until(() => readFileSync(join(beat, "file")).length > 0);
    }
    await lab.start("m1");
    assert.deepEqual(await Promise.all(commits.map(({ failed }) => failed)), [true, true]);
    assert.deepEqual([await statusOf(running), await statusOf(paused)], ["running", "paused"]);
    assert.equal(await scripts.exec(running, "echo awake"), "awake");
    assert.deepEqual(readdirSync(join(stateDir, "images/tmp")), []);
    for (const id of [running, paused]) await api.ok(`DELETE /containers/${id}?force=1`);
  });
}

test("a daemon that is killed during cp and export leaves no partial file and no mounted volume", async () => {
  const share = join(lab.scratch, "share");
  mkdirSync(share);
  await api.ok("POST /volumes/create", { Name: "share", DriverOpts: { type: "none", o: "bind", device: share } });
  const id = await scripts.create("", { Binds: ["share:/v"] });
  const isMounted = (): boolean =>
    readFileSync(`/proc/${daemonPid(lab.lab, "m1")}/mountinfo`, "utf8").includes(`${stateDir}/volumes/share/_data`);
  const tar = writeTar([
    { path: "whole", data: Buffer.from("x") },
    { path: "partial", data: Buffer.alloc(4_000_000) },
  ]);
  const exported = (await api.open(`GET /containers/${id}/export`)).on("error", () => undefined);
  const upload = request({ socketPath: api.socketPath, method: "PUT", path: `/containers/${id}/archive?path=/v` });
  upload.on("error", () => undefined).write(tar.subarray(0, 2_000_000));
  await until(() => existsSync(join(share, "whole")));
  assert.equal(isMounted(), true);
  await lab.kill("m1");
  for (const stream of [upload, exported]) stream.destroy();

  // Recreates the temporary file that a file system without unnamed files would have left.
  const [note = ""] = readdirSync(join(stateDir, "copies"));
  const [, draft = ""] = /^v\/([^\0]+)/.exec(readFileSync(join(stateDir, "copies", note), "latin1")) ?? [];
  assert.deepEqual(
    readdirSync(share).filter((name) => name !== draft),
    ["whole"],
  );
  writeFileSync(join(share, draft), "half");
  await lab.start("m1");
  await until(() => readdirSync(join(stateDir, "copies")).length === 0 && !isMounted());
  assert.deepEqual(readdirSync(share), ["whole"]);
});

test("a task ended by a power loss shows when the loss was detected", async () => {
  await lab.create("web", "--restart-condition=none", "tsswarm/demo:1");
  await lab.untilRunning("web", 1);
  await lab.powerOff("m1");
  await lab.start("m1");
  const status = await eventually(async () => /Exited.*/.exec(await lab.run("ps", "-a", "--format={{.Status}}"))?.[0]);
  assert.match(status, /^Exited \(255\) .*(second|minute)s? ago$/);
});
