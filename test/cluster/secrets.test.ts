// Secrets and configs on real nodes: how containers see them, where their content must not appear, and how they handle
// updates, daemon and host failures, and backups.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labDir, labNodePaths } from "../../deploy/lab/lab.ts";
import { mountPrivateTmpfs } from "../../native/index.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { eventually } from "./support/timeouts.ts";
import { DEMO } from "./support/network-probes.ts";
import { mountsNaming } from "./support/leftovers.ts";
import { runProgram } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "secret", workers: 1 });
const QUICK = [
  "--restart-delay",
  "100ms",
  "--stop-grace-period",
  "100ms",
  "--update-monitor",
  "100ms",
  "--rollback-monitor",
  "100ms",
];
const ON_W1 = ["--constraint", "node.hostname==w1", ...QUICK];
const seen = (task: NormalizedTask, path: string): string => `/proc/${task.status.container?.pid}/root${path}`;
const password = (task: NormalizedTask): string => readFileSync(seen(task, "/run/secrets/db"), "utf8");

function file(name: string, content: string | Buffer): string {
  writeFileSync(`${lab.scratch}/${name}`, content);
  return `${lab.scratch}/${name}`;
}

const PRINT_TOKEN = ["sh", "-c", 'printf %s "$TOKEN"'];
const containerOf = ({ status }: NormalizedTask): string => status.container?.containerId ?? "";

async function onW1(...words: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm("w1", words);
  assert.equal(code, 0, stderr);
  return stdout;
}

async function filesWithSecrets(...others: readonly string[]): Promise<string> {
  const grep = ["grep", "-rlaE", "hush-[12]", "--exclude-dir=scratch", labDir(lab.lab.name), ...others];
  return (await runProgram(grep)).stdout;
}

/** Waits for a running task other than `before`. */
function running(service: string, before?: NormalizedTask): Promise<NormalizedTask> {
  return lab.until((view) =>
    view.wanted(service).find(({ id, status }) => id !== before?.id && status.state === TaskState.RUNNING),
  );
}

test("a non-root user reads them in a read-only container, with the right owners and modes", async () => {
  assert.equal((await lab.tsswarm("m1", ["secret", "create", "db", "-"], { input: "hush-1" })).code, 0);
  await lab.run(
    "config",
    "create",
    "--template-driver",
    "golang",
    "url",
    file("url", '{{.Service.Name}}:{{secret "db"}}\\n'),
  );
  await lab.run(
    "config",
    "create",
    "start",
    file("start", "#!/bin/sh\ngrep -q hush /run/secrets/db && exec sleep 1000\n"),
  );
  const files = [
    "--secret",
    "src=db,uid=70,gid=71,mode=0400",
    "--config",
    "src=url,target=/etc/app/url",
    "--config",
    "src=start,mode=0555",
  ];
  await lab.create("app", ...ON_W1, "--read-only", "--user", "70", ...files, DEMO, "/start");
  const task = await running("app");
  assert.equal(await lab.run("exec", task.id, "cat", "/run/secrets/db", "/etc/app/url"), "hush-1app:hush-1\\n");
  const { gid, mode, uid } = statSync(seen(task, "/run/secrets/db"));
  assert.deepEqual([uid, gid, mode & 0o7777], [70, 71, 0o400]);
  assert.throws(() => writeFileSync(seen(task, "/etc/app/url"), "x"), { code: "EROFS" });
});

test("set updates the service, and a rollback restores the previous version", async () => {
  const first = await running("app");
  assert.equal(
    await lab.run("secret", "set", "-q", "db", file("db", "hush-2")),
    "db is now at version 2; updating 1 service\n",
  );
  const second = await running("app", first);
  assert.equal(password(second), "hush-2");
  assert.equal(readFileSync(seen(second, "/etc/app/url"), "utf8"), "app:hush-2\\n");
  await lab.run("service", "rollback", "-q", "app");
  assert.equal(password(await running("app", second)), "hush-1");
});

test("the Docker API creates, inspects and removes them, and a resubmitted service keeps its version", async () => {
  const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  interface Shown {
    readonly Version: { readonly Index: number };
    readonly Spec: object;
  }
  const update = async (path: string): Promise<Shown> => {
    const { Spec, Version } = await api.ok<Shown>(`GET ${path}`);
    await api.ok(`POST ${path}/update?version=${Version.Index}`, { ...Spec, Labels: { a: "b" } });
    return api.ok<Shown>(`GET ${path}`);
  };
  for (const [noun, shown] of [
    ["secret", {}],
    ["config", { Data: "aGk=" }],
  ] as const) {
    await api.ok(`POST /${noun}s/create`, { Name: "x-1", Data: "aGk=" });
    assert.deepEqual((await update(`/${noun}s/x-1`)).Spec, { Name: "x-1", Labels: { a: "b" }, ...shown });
    await api.ok(`DELETE /${noun}s/x-1`);
    assert.equal(await api.refusal(`GET /${noun}s/x-1`), `404 ${noun} x-1 not found`);
  }
  assert.match(
    JSON.stringify(await update("/services/app")),
    /"File":\{"Name":"db","UID":"70","GID":"71","Mode":256\}/,
  );
  assert.match(await lab.run("service", "inspect", "--pretty", "app"), /db \(version 1\)/);
  assert.match(await api.refusal("DELETE /secrets/db"), /^400 .* service: app$/);
});

test("maximum-size configs that exceed one message arrive intact", async () => {
  const contents = Array.from({ length: 5 }, () => randomBytes(1_024_000));
  for (const [index, content] of contents.entries())
    await lab.run("config", "create", `big${index}`, file("big", content));
  await lab.create("big", ...ON_W1, ...contents.flatMap((_, index) => ["--config", `big${index}`]), DEMO);
  const task = await running("big");
  for (const [index, content] of contents.entries())
    assert.ok(readFileSync(seen(task, `/big${index}`)).equals(content));
  await lab.remove("big");
});

test("a variable reaches the program, exec and health checks, and is redacted in what is stored", async () => {
  const vars = {
    image: DEMO,
    command: ["sh", "-c", 'echo "got $$TOKEN."; exec sleep 1000'],
    healthcheck: { test: 'printf "checked $$TOKEN"; test $${#TOKEN} = 6', interval: "200ms" },
    logging: { options: { env: "TOKEN" } },
    restart: "always",
    stop_grace_period: "0s",
    deploy: { placement: { constraints: ["node.hostname==w1"] }, update_config: { monitor: "100ms" } },
    "x-tsswarm": { secret_env: { TOKEN: "token" } },
  };
  const project = { services: { vars }, secrets: { token: { file: file("token", "hush-1\r\n") } } };
  const up = ["up", "-p", "env", "-f", file("env.yml", JSON.stringify(project))];
  await lab.run(...up);
  const first = await running("env_vars");
  assert.equal(await lab.run("exec", first.id, ...PRINT_TOKEN), "hush-1");
  assert.equal(await lab.run("service", "logs", "--raw", "env_vars"), "got ***.\n");
  file("token", "hush\0");
  assert.match((await lab.tsswarm("m1", up)).stderr, /secret env_token cannot be variable TOKEN/);
  const next = file("token", "hush-2");
  assert.doesNotMatch(await lab.run(...up, "--plan"), /hush/);
  await lab.run("secret", "set", "-q", "env_token", next);
  const id = containerOf(await running("env_vars", first));
  assert.equal(await onW1("exec", id, ...PRINT_TOKEN), "hush-2");
  assert.match(await lab.run("capsule", "inspect", "--pretty", first.id), /checked \*\*\*.*got \*\*\*\./s);
  await onW1("commit", id, "committed");
  for (const line of [`inspect ${id}`, "image inspect committed", "events --since 10m --until 0s"])
    assert.doesNotMatch(await onW1(...line.split(" ")), /hush-/);
  assert.doesNotMatch(await lab.run("service", "inspect", "env_vars"), /hush/);
});

test("a private file stays private and its service's user reads it, and common values stay readable", async () => {
  const key = file("key", "key");
  chmodSync(key, 0o600);
  const line = '{"dir":"/var/lib/postgresql","ready":true}';
  const base = { image: DEMO, stop_grace_period: "0s", deploy: { update_config: { monitor: "100ms" } } };
  const services = {
    root: { ...base, secrets: ["key"] },
    named: {
      ...base,
      user: "nobody",
      command: ["sh", "-c", `echo '${line}'; exec sleep 1000`],
      secrets: ["key", { source: "user", mode: 0o400 }],
      "x-tsswarm": { secret_env: { DB_USER: "user", SIGNUP: "flag" } },
    },
  };
  const secrets = {
    key: { file: key },
    user: { file: file("user", "postgres") },
    flag: { file: file("flag", "true") },
  };
  await lab.run("up", "-p", "own", "-f", file("own.yml", JSON.stringify({ services, secrets })));
  const shown = (task: string) => lab.run("exec", task, "sh", "-c", "stat -c %u:%a /run/secrets/*; cat /run/secrets/*");
  assert.equal(await shown("own_root.1"), "0:600\nkey");
  assert.equal(await shown("own_named.1"), "65534:600\n65534:400\nkeypostgres");
  assert.equal(await lab.run("service", "logs", "--raw", "own_named"), `${line}\n`);
  await lab.run("stack", "rm", "own");
});

test("`why` names the process limit that a failed or a running task has hit", async () => {
  const forks = "for i in 1 2 3 4 5 6 7 8 9; do sleep 1 & done; wait";
  const scripts = { fails: forks, survives: `(${forks}); exec sleep 1000` };
  const flags = ["-d", "--limit-pids", "5", "--restart-condition", "none", "--stop-grace-period", "0s"];
  for (const [name, script] of Object.entries(scripts))
    await lab.run("service", "create", "--name", name, ...flags, DEMO, "sh", "-c", script);
  for (const name of Object.keys(scripts)) {
    const why = async (): Promise<string> => (await lab.tsswarm("m1", ["why", name])).stdout;
    await eventually(
      async () => /limit of 5 processes.*--limit-pids/.exec(await why()) ?? undefined,
      () => name,
      { stepMs: 500 },
    );
    await lab.remove(name);
  }
});

test("they stay mounted while the daemons are down, are removed with the container, and are recovered from the manager's log", async () => {
  const task = await running("app");
  const pid = task.status.container?.pid ?? assert.fail("it runs");
  const mount =
    readFileSync(`/proc/${pid}/mountinfo`, "utf8")
      .split("\n")
      .find((line) => line.includes("/run/secrets/db")) ?? "";
  assert.match(mount, / - tmpfs /);
  const vars = await running("env_vars");
  await Promise.all([lab.kill("m1"), lab.kill("w1")]);
  await lab.start("w1");
  assert.equal(password(task), "hush-1");
  assert.deepEqual(mountsNaming(`files-${task.status.container?.containerId}`), [], "the node itself does not hold it");
  await eventually(
    async () => (await lab.tsswarm("w1", ["inspect", containerOf(vars)])).stdout.includes("checked ***") || undefined,
  );
  assert.equal(await onW1("exec", containerOf(vars), ...PRINT_TOKEN), "hush-2");
  assert.equal(await filesWithSecrets(), "");
  await lab.powerOff("w1");
  await eventually(() => (mountsNaming(mount).length === 0 ? true : undefined));
  await lab.start("w1");
  await lab.start("m1");
  assert.equal(password(await running("app", task)), "hush-1");
  const rebooted = await running("env_vars", vars);
  assert.equal(await lab.run("exec", rebooted.id, ...PRINT_TOKEN), "hush-2");
  await lab.run("service", "rollback", "-q", "env_vars");
  assert.equal(await lab.run("exec", (await running("env_vars", rebooted)).id, ...PRINT_TOKEN), "hush-1");
});

test("a secret's content appears in no node's files, no backup and no response", async () => {
  const sealed = `${lab.scratch}/sealed`;
  // A deploy that never finishes, for the restore test.
  const web = { image: DEMO, deploy: { placement: { constraints: ["node.hostname==none"] } } };
  await lab.run("stack", "deploy", "-d", "-c", file("late.yml", JSON.stringify({ services: { web } })), "late");
  assert.match((await lab.tsswarm("m1", ["system", "backup", "-o", sealed])).stderr, /must be encrypted/);
  await lab.run("system", "backup", "-o", sealed, "--passphrase-file", file("phrase", "open sesame\n"));
  assert.equal(await filesWithSecrets(sealed), "");
  assert.ok(!readFileSync(sealed).includes("PRIVATE KEY"));
  for (const line of ["secret inspect db", "config inspect --pretty url", "service inspect app", "service history app"])
    assert.doesNotMatch(await lab.run(...line.split(" ")), /hush|aHVzaC/);
});

test("a backup restores its secrets with the passphrase", async () => {
  await lab.run("swarm", "leave", "--force");
  const restore = ["system", "restore", `${lab.scratch}/sealed`, "--passphrase-file"];
  assert.match(
    (await lab.tsswarm("m1", [...restore, file("phrase", "open barley")])).stderr,
    /the passphrase is wrong/,
  );
  await lab.run(...restore, file("phrase", "\uFEFFopen sesame\r\n"));
  await lab.create("again", "--constraint", "node.role==manager", ...QUICK, "--secret", "db", DEMO);
  assert.equal(password(await running("again")), "hush-2");
});

test("a deploy that was in progress at backup time is neither resumed nor rolled back", async () => {
  const { code, stderr } = await lab.tsswarm("m1", ["stack", "wait", "late"]);
  assert.equal(code, 1);
  assert.match(stderr, /restored from a backup/);
  assert.match(await lab.run("stack", "services", "late"), /late_web/);
});

test("mounts left by a daemon killed while creating a container are removed by the next daemon or a power cycle", async () => {
  const left = `${labNodePaths(lab.lab.name, "w1").runDir}/s/files-left`;
  for (const next of [() => lab.start("w1"), () => lab.powerOff("w1")]) {
    await lab.kill("w1");
    mkdirSync(left, { recursive: true });
    mountPrivateTmpfs(left);
    await next();
    await eventually(() => (readFileSync("/proc/self/mountinfo", "utf8").includes(left) ? undefined : true));
  }
});
