// Runs the stack files of docs/guide/volume-plugins.md with rclone's real plugin, which stores the files on a real S3
// server. The nodes of a lab share one file system, so only w1 runs the plugin.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { readHostMounts } from "../../agent/volume/host-mounts.ts";
import { examineHostPath } from "../../agent/volume/host-storage.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { accountFiles, file, programFiles } from "../stateful/support/debian-image.ts";
import { rclonePath, serveS3 } from "./support/rclone.ts";

const lab = await openTestLab({ name: "plugin", workers: 1 });
const W1 = labNodePaths(lab.lab.name, "w1");
const GUIDE = readFileSync(new URL("../../docs/guide/volume-plugins.md", import.meta.url), "utf8");
const [PLUGIN_STACK = "", APP_STACK = ""] = [...GUIDE.matchAll(/```yaml\n(.*?)```/gs)].map(([, text]) => text);
const SHARED = `${lab.scratch}/shared`;

async function onW1(...words: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm("w1", words);
  assert.equal(code, 0, `${words.join(" ")}: ${stderr}`);
  return stdout.trim();
}

async function importPlugin(): Promise<void> {
  const files = [...programFiles("/", ["usr/bin/fusermount3"]), ...accountFiles({ user: "rclone", home: "/tmp" })];
  writeFileSync(`${lab.scratch}/rclone.tar`, writeTar([...files, file("bin/rclone", readFileSync(rclonePath()))]));
  await lab.run("import", "--change", 'ENTRYPOINT ["/bin/rclone"]', `${lab.scratch}/rclone.tar`, "rclone/rclone:1");
}

async function deployPlugin(propagation: string): Promise<void> {
  const stack = PLUGIN_STACK.replace("source: /run/docker/plugins", `source: ${W1.runDir}/plugins`)
    .replace("rshared", propagation)
    .replaceAll("/var/lib/rclone", `${SHARED}/rclone`)
    .replace("mode: global", "mode: global\n      placement: { constraints: [node.hostname==w1] }");
  writeFileSync(`${lab.scratch}/plugin.yml`, stack);
  await lab.run("stack", "deploy", "-c", `${lab.scratch}/plugin.yml`, "--allow", "devices", "storage");
}

async function inWeb(script: string): Promise<string> {
  const [task] = await lab.untilRunning("app_web", 1);
  return onW1("exec", task?.status.container?.containerId ?? "", "sh", "-c", script);
}

function isMounted(): boolean {
  return readFileSync("/proc/self/mountinfo", "utf8").includes(`${SHARED}/rclone/mounts/app_uploads `);
}

test("the guide's plugin stores a service's files in S3, through restarts of the daemon and the plugin", async (t) => {
  mkdirSync(SHARED);
  execFileSync("mount", ["--bind", "--make-shared", SHARED, SHARED]);
  t.after(() => execFileSync("umount", ["--lazy", SHARED]));
  const s3 = await serveS3({ dir: `${lab.scratch}/s3`, address: `${lab.address("w1")}:0`, namespace: W1.netns });
  t.after(s3.stop);
  const env = {
    BUCKET: s3.bucket,
    S3_ENDPOINT: s3.endpoint,
    AWS_ACCESS_KEY_ID: s3.accessKeyId,
    AWS_SECRET_ACCESS_KEY: s3.secretAccessKey,
  };
  writeFileSync(`${lab.scratch}/app.yml`, APP_STACK);
  const deployApp = (): ReturnType<typeof lab.tsswarm> =>
    lab.tsswarm("m1", ["stack", "deploy", "-d", "-c", `${lab.scratch}/app.yml`, "app"], { env });
  assert.match((await deployApp()).stderr, /no available node reports volume driver rclone/);
  await lab.run(
    "service",
    "create",
    "-d",
    "--name=early",
    "--mount=src=early,dst=/v,volume-driver=rclone",
    "tsswarm/demo:1",
  );
  await lab.until((view) => view.wanted("early").find(({ status }) => /missing plugin on 2 nodes/.test(status.error)));
  assert.match((await lab.tsswarm("m1", ["why", "early"])).stdout, /needs volume plugin rclone/);
  await lab.remove("early");

  await importPlugin();
  await deployPlugin("rprivate");
  const mount = `--mount=src=hidden,dst=/v,volume-driver=rclone,volume-opt=remote=/bin`;
  const hidden = await lab.tsswarm("w1", ["run", "--rm", mount, "tsswarm/demo:1", "true"]);
  assert.match(hidden.stderr, /the host has other files there.*rshared/);
  assert.match((await lab.tsswarm("w1", ["volume", "rm", "--local", "hidden"])).stderr, /only this node's copy/);
  await onW1("volume", "rm", "hidden");

  await deployPlugin("rshared");
  const deployed = await deployApp();
  assert.equal(deployed.code, 0, deployed.stderr);
  await inWeb("echo hello > /uploads/file");
  const stored = `${lab.scratch}/s3/${s3.bucket}/uploads/file`;
  await eventually(
    () => (existsSync(stored) && readFileSync(stored, "utf8") === "hello\n") || undefined,
    () => "the file is in the bucket",
  );
  assert.match(
    await lab.run("volume", "ls", "--cluster", "--format", "{{.Name}} {{.Driver}} {{.Status}}"),
    /^app_uploads rclone shared$/m,
  );
  assert.match(await onW1("volume", "ls"), /^rclone +app_uploads$/m);
  assert.equal(
    await onW1("run", "--rm", "--volume-driver", "rclone", "-v", "app_uploads:/u", "tsswarm/demo:1", "cat", "/u/file"),
    "hello",
  );
  assert.match((await lab.tsswarm("m1", ["volume", "move", "app_uploads", "m1"])).stderr, /plugin/);

  await lab.kill("w1");
  await lab.start("w1");
  assert.equal(await inWeb("cat /uploads/file"), "hello");

  const [before] = await lab.untilRunning("app_web", 1);
  await lab.run("service", "update", "--force", "--update-monitor", "1s", "storage_rclone");
  assert.equal((await lab.untilRunning("app_web", 1))[0]?.id, before?.id, "the task is not evicted");
  await lab.run("service", "update", "--force", "--update-monitor", "1s", "app_web");
  assert.equal(await inWeb("cat /uploads/file"), "hello");

  assert.ok(isMounted());
  const found = await examineHostPath(`${SHARED}/rclone/mounts/app_uploads/db`, await readHostMounts());
  assert.equal(found?.fileExport?.path, `rclone:/${s3.bucket}/uploads/db`);
  await lab.remove("app_web");
  await eventually(
    () => !isMounted() || undefined,
    () => "the volume is unmounted",
  );
  assert.deepEqual(readdirSync(`${W1.stateDir}/volumes/app_uploads/mounts`), []);
  await onW1("volume", "prune", "-af");
  await eventually(
    async () => (await lab.tsswarm("w1", ["volume", "rm", "app_uploads"])).code === 0 || undefined,
    () => "the volume can be removed",
  );
  assert.equal(await onW1("volume", "ls", "-q"), "");
});
