// `service run` with real containers: streams, exit codes, volumes, and the loss of the client, the leader or the node's
// daemon.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "run", managers: 3, workers: 0 });
lab.entryNode = "m2";
const STACK = ["--label", "com.docker.stack.namespace=shop"];
const RUN = `${BIN_DIR}/tsswarm service run`;
const run = (...words: string[]) => lab.tsswarm("m2", ["service", "run", ...words]);
const shell = (script: string) => lab.on("m2", ["bash", "-o", "pipefail", "-c", `cd ${lab.scratch}; ${script}`]);
const untilOutput = (file: string) => `timeout 30 sh -c 'until [ -s ${file} ]; do sleep 0.1; done'`;

await lab.tsswarm("m2", ["secret", "create", ...STACK, "shop_key", "-"], { input: "hunter2" });
await lab.run("network", "create", "-d", "overlay", ...STACK, "shop_net");
const STOPPED = [...STACK, "--replicas=0", "--stop-grace-period=1s", "--constraint=node.hostname==m3"];
const SETTINGS = ["--secret=shop_key", "--network=shop_net", "--env=NAME={{.Service.Name}}", "--health-cmd=false"];
await lab.create("shop_web", ...STOPPED, ...SETTINGS, "-p8080:80", "tsswarm/demo:1", "echo", "default");
const CONTEXT = await lab.run("user", "create", "--role=deployer", "--stack=shop", "ci");
const asDeployer = (script: string) =>
  shell(`unset TSSWARM_HOST TSSWARM_CONTEXT; export TSSWARM_CONTEXT_DATA='${CONTEXT}'; ${script}`);

test("a remote deployer gets the service's settings, both streams and the exit code, and is audited", async () => {
  const script = "echo $NAME $A $PWD $(id -un); cat /run/secrets/shop_key; printf oops >&2; exit 7";
  const line = `${RUN} -e A=1 -w /tmp -u nobody shop_web sh -c '${script}'`;
  const ran = await asDeployer(line);
  assert.deepEqual(ran, { code: 7, stdout: "shop_web 1 /tmp nobody\nhunter2", stderr: "oops" });
  const audits = await Promise.all(["m1", "m2", "m3"].map((node) => lab.tsswarm(node, ["audit"])));
  assert.match(audits.map(({ stdout }) => stdout).join(""), /ci .* run +service shop_web +sh/);
});

test("commands and exit codes follow Docker", async () => {
  const lines = [
    "shop_web",
    "--entrypoint=echo shop_web",
    "shop_web /no/such",
    "shop_web /etc",
    "-u ghost shop_web",
    "ghost",
  ];
  const all = await Promise.all(lines.map((line) => run(...line.split(" "))));
  assert.deepEqual(
    all.map(({ code, stdout }) => `${code} ${stdout}`),
    ["0 default\n", "0 \n", "127 ", "126 ", "125 ", "125 "],
    JSON.stringify(all),
  );
});

test("-it gives the command a terminal of the client's size", async () => {
  const line = `stty rows 33 cols 111; exec ${RUN} -it shop_web sh -c 'stty size; exit 5'`;
  const { code, stdout } = await lab.on("m2", ["script", "-qec", line, "/dev/null"]);
  // script(1) sends its own EOF, which the terminal echoes.
  assert.match(stdout.replace("^@", ""), /33 111\r\n$/);
  assert.equal(code, 5);
});

test("signals reach the command, and end one that ignores them", async () => {
  const interrupt = (file: string, setup: string) =>
    shell(
      `${RUN} shop_web sh -c '${setup}; echo up; sleep 99 & wait' >${file} & ${untilOutput(file)}; kill $!; wait $!`,
    );
  const all = await Promise.all([interrupt("handles", 'trap "exit 42" TERM'), interrupt("ignores", "true")]);
  assert.deepEqual(
    all.map(({ code }) => code),
    [42, 143],
  );
});

test("--with-volumes reaches the data, and a command that is stopped does not succeed", async () => {
  await lab.create("shop_db", ...STACK, "--replicas=0", "--mount=source=shop_data,target=/data", "tsswarm/demo:1");
  assert.equal((await run("--with-volumes", "shop_db", "touch", "/data/row")).code, 0);
  const script = 'trap "exit 0" TERM; ls /data; sleep 99 & wait';
  const ran = shell(`${RUN} --with-volumes shop_db sh -c '${script}' | tee rows`);
  await shell(untilOutput("rows"));
  await lab.remove("shop_db");
  const { code, stdout } = await ran;
  assert.deepEqual([code, stdout], [125, "row\n"]);
});

test("input and output continue exactly after the leader is killed", async () => {
  const ran = asDeployer(`seq 2000000 | ${RUN} -i shop_web cat | tee copy | (${untilOutput("killed")}; sha256sum)`);
  await shell(untilOutput("copy"));
  assert.match(await lab.run("node", "ls"), /m1 .* Leader/);
  await lab.kill("m1");
  await shell("echo > killed");
  const hash = createHash("sha256").update(Array.from({ length: 2e6 }, (_, at) => `${at + 1}\n`).join(""));
  const { code, stderr, stdout } = await ran;
  // A client that was connected to the leader says that it has switched to another manager.
  assert.match(stderr, /^(WARNING: using tcp:.*\n)?$/);
  assert.deepEqual([code, stdout], [0, `${hash.digest("hex")}  -\n`]);
  await lab.start("m1");
});

test("no task remains, even of a client that was killed or whose output was closed", async () => {
  await asDeployer(`${RUN} shop_web sh -c 'echo up; sleep 999' >orphan & ${untilOutput("orphan")}; kill -9 $!`);
  assert.equal((await shell(`${RUN} shop_web yes | head -1`)).code, 125);
  const names = (await lab.run("service", "ls", "--format={{.Name}}"))
    .split("\n")
    .filter((name) => name.includes("-run-"));
  assert.ok(names.length > 0);
  const sinceMs = Date.now();
  await lab.until((view) => names.every((name) => view.tasks(name).length === 0) || undefined);
  assert.ok(Date.now() - sinceMs < 35_000, "a closed connection shortens the keep-alive");
});

test("a command outlives its node's daemon, and the gap in its output is a failure", async () => {
  const ran = shell(`${RUN} shop_web sh -c 'echo up; sleep 4' | tee gap`);
  await shell(untilOutput("gap"));
  await lab.kill("m3");
  await lab.start("m3");
  const { code, stderr, stdout } = await ran;
  assert.match(stderr, /exited with code 0, but its output may be incomplete/);
  assert.deepEqual([code, stdout], [125, "up\n"]);
});
