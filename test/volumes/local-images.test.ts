// Images that no registry has survive the loss of the manager that built them, and of every node. The backups go to
// an SFTP server.

import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths, switchNamespace } from "../../deploy/lab/lab.ts";
import { BIN_DIR, unmountAll } from "../../deploy/lab/process.ts";
import type { Ran } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { serveSftp } from "./support/sftp.ts";

const lab = await openTestLab({ name: "locimg", managers: 2, workers: 1 });
const path = (name: string): string => `${lab.scratch}/${name}`;
const sftp = await serveSftp({ dir: path("ssh"), host: "10.77.0.1", namespace: switchNamespace(lab.lab.name) });
after(() => sftp.stop());
const LOCATION = [
  `${sftp.server}${path("disk")}`,
  "--passphrase-file",
  path("passphrase"),
  "--ssh-key-file",
  sftp.keyFile,
  "--host-key",
  sftp.hostKey,
];
const imageOf = async (service: string): Promise<string> =>
  (await lab.run("service", "inspect", "-f", "{{.Spec.TaskTemplate.ContainerSpec.Image}}", service)).trim();

async function on(node: string, words: readonly string[], input?: string): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm(node, words, { input });
  assert.equal(code, 0, stderr);
  return stdout + stderr;
}

async function deployAs(user: string, command: string): Promise<Ran> {
  const env = { TSSWARM_CONTEXT_DATA: await lab.run("user", "create", "--role", "deployer", "--stack", "shop", user) };
  const deploy = { update_config: { monitor: "2s" }, placement: { constraints: ["node.role==worker"] } };
  writeFileSync(path("web/Dockerfile"), `FROM tsswarm/demo:1\nENV BY=${user}\nCMD ["${command}"]\n`);
  writeFileSync(
    path("shop.yml"),
    JSON.stringify({ services: { web: { build: "web", stop_grace_period: "0s", deploy } } }),
  );
  const words = ["stack", "deploy", "--build", "-c", path("shop.yml"), "shop"];
  return lab.on("w1", ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...words], { env });
}

test("a backup has the release that runs after a rollback, and an image that the leader lacked", async () => {
  for (const name of ["web", "disk"]) mkdirSync(path(name));
  writeFileSync(path("passphrase"), "correct horse\n");
  await lab.run("volume", "destination", "add", "disk", ...LOCATION);
  for (const user of ["first", "second", "good"])
    assert.partialDeepStrictEqual(await deployAs(user, "/httpd"), { code: 0 });
  assert.match((await deployAs("bad", "false")).stderr, /roll/);
  await on("m2", ["build", "-t", "tool:1", "-"], "FROM tsswarm/demo:1\nRUN echo tool >/note\n");
  await on("m2", ["image", "push", "--to-nodes", "--node", "w1", "tool:1"]);
  await on("m2", ["service", "create", "-d", "--name", "tool", "--replicas", "0", "tool:1"]);
  const output = await on("m1", ["volume", "backup", "--cluster-state"]);
  assert.doesNotMatch(output, /NOT in the backup/);
  const named: readonly string[] = /no images other than (.*), which/.exec(output)?.[1]?.split(", ") ?? [];
  for (const service of ["shop_web", "tool"]) assert.ok(named.includes(await imageOf(service)), output);
  await lab.run("save", "-o", path("images.tar"), ...named);
});

test("a worker backs up and restores a volume over SFTP, and the key is not recorded", async () => {
  const run = (volume: string, script: string): Promise<string> =>
    on("w1", ["run", "--rm", "-v", `${volume}:/v`, "tool:1", "sh", "-c", script]);
  await run("data", "echo row >/v/rows");
  await eventually(
    async () => (await lab.tsswarm("m1", ["volume", "backup", "data"])).code === 0 || undefined,
    () => "w1 has reported the volume, and backs it up",
  );
  await lab.run("volume", "restore", "data", "--as", "copy", "--node", "w1");
  assert.equal(await run("copy", "cat /v/rows"), "row\n");
  const recorded =
    (await lab.run("audit", "--format", "json")) +
    (await lab.run("events", "--since", "1h", "--until", "0s", "--format", "json"));
  assert.match(recorded, /backup_destination/);
  assert.doesNotMatch(recorded, /PRIVATE KEY/);
});

test("a name passes to another manager, and is withdrawn when its own returns", async () => {
  const untilNamed = (isNamed: boolean): Promise<true> =>
    eventually(
      async () => ((await lab.run("image", "ls", "-q", "tool:1")) !== "") === isNamed || undefined,
      () => `m1 ${isNamed ? "has" : "lacks"} tool:1`,
    );
  await untilNamed(false);
  await eventually(async () => {
    const { imageTags } = await lab.control.getNode({ ref: "m2" }, { signal: bound() });
    return imageTags.find(({ tag }) => tag === "tool:1");
  });
  await lab.run("node", "demote", "m2");
  await untilNamed(true);
  await lab.run("node", "promote", "m2");
  await untilNamed(false);
});

test("a new manager loads the images, a new worker runs them and the oldest release, and the deployer builds again", async () => {
  const running = await imageOf("shop_web");
  await Promise.all(lab.lab.nodes.map(({ name }) => lab.powerOff(name)));
  for (const name of ["m1", "w1"]) {
    const { runDir, stateDir } = labNodePaths(lab.lab.name, name);
    for (const dir of [stateDir, runDir]) {
      await unmountAll(dir);
      rmSync(dir, { recursive: true });
    }
    await lab.start(name);
  }
  const restored = await lab.run("system", "restore", "--apply", "--from", ...LOCATION);
  assert.ok(restored.includes(`Loaded image ${running}`), restored);
  await lab.run("node", "rm", "--force", "m2", "w1");
  await on("w1", /swarm join --token .*/.exec(await lab.run("swarm", "join-token", "worker"))?.[0].split(" ") ?? []);
  await lab.untilRunning("shop_web", 1);
  assert.equal(await lab.run("run", "--rm", "--pull", "never", "tool:1", "cat", "/note"), "tool\n");
  await lab.run("rollback", "shop", "--to", "1", "--yes");
  assert.match(await lab.run("exec", "shop_web.1", "env"), /^BY=first$/m);
  // Without a service that uses it, only the tag itself says whose it is.
  await lab.run("stack", "rm", "shop");
  await lab.run("load", "--demo");
  const { code, stderr } = await deployAs("next", "/httpd");
  assert.equal(code, 0, stderr);
});
