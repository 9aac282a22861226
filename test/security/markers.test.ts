// Plants marker values in a cluster with default settings, and searches every place that must not have them. The last
// test turns the exceptions on, and finds each marker with the same search.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createReadStream, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { gzipSync } from "node:zlib";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { decryptBackup } from "../../manager/features/state-backup/encryption.ts";
import { runningImage, startLabRegistry } from "../cluster/support/lab-registry.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { relayClusterPort, userClient } from "../cluster/support/user-client.ts";
import { startCapture } from "./support/markers/capture.ts";
import { MAY_FAIL, READS, unclassified } from "./support/markers/commands.ts";
import { answersTo, callsUpTo } from "./support/markers/requests.ts";
import { MARKERS, filesBelow, findsIn, markersIn } from "./support/markers/search.ts";
import { startRedisServer } from "./support/redis-server.ts";

const lab = await openTestLab({ name: "marks", workers: 1, encryptDataPath: true });
const registry = await startLabRegistry(lab, { kind: "basic", username: "ann", password: MARKERS.registry });
after(() => registry.close());
registry.mock.content.add("web", "1", runningImage("served"));
const enter = ["nsenter", `--net=/run/netns/${labNodePaths(lab.lab.name, "m1").netns}`, "--"];
const redis = await startRedisServer({ host: lab.address("m1"), port: 6379 }, enter);
const clusterPort = await relayClusterPort(lab, "m1");
const endCapture = await startCapture(lab);

const IMAGE = `${registry.host}/web:1`;
const [FILE, BACKUP, REPOSITORY, PHRASE] = ["bank.yml", "state", "backups", "phrase"].map(
  (name) => `${lab.scratch}/${name}`,
) as [string, string, string, string];
const HTPASSWD = `ann:${execFileSync("openssl", ["passwd", "-6", MARKERS.route], { encoding: "utf8" })}`;
const DUMP = `local all = {}
for _, key in ipairs(redis.call("keys", "*")) do
  local read = { stream = { "xrange", key, "-", "+" }, zset = { "zrange", key, 0, -1 }, hash = { "hgetall", key }, string = { "get", key } }
  table.insert(all, { key, redis.call(unpack(read[redis.call("type", key).ok])) })
end
return all`;

/** Every command line that ran, with its output. */
const outputs: (readonly [string, string])[] = [];

interface RunOptions {
  readonly input?: string;
  readonly node?: string;
  readonly mayFail?: boolean;
  /** Distinguishes the variable's values. */
  readonly version?: number;
}

async function run(line: string, { input, mayFail, node = "m1", version = 1 }: RunOptions = {}): Promise<string> {
  const env = { PASSWORD: `${MARKERS.variable}-${version}` };
  const { code, stderr, stdout } = await lab.tsswarm(node, line.split(" "), { env, input });
  if (mayFail !== true) assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
  assert.doesNotMatch(stderr, /unknown (flag|command)|--help/, line);
  outputs.push([line, stdout + stderr]);
  return stdout;
}

function writeStack(): void {
  const on = (node: string): object => ({ placement: { constraints: [`node.hostname==${node}`] } });
  const common = { environment: { PASSWORD: "${PASSWORD}" }, stop_grace_period: "0s" };
  const services = {
    web: {
      ...common,
      image: IMAGE,
      command: ["/bin/busybox", "httpd", "-f", "-h", "/"],
      secrets: ["key"],
      deploy: { ...on("w1"), update_config: { monitor: "1s" }, rollback_config: { monitor: "1s" } },
      "x-tsswarm": { routes: ["bank.test:80,tls=internal,basic-auth=users"] },
    },
    client: { image: DEMO, command: ["sleep", "1d"], stop_grace_period: "0s", deploy: on("m1") },
    // Programs print their settings, also in health checks.
    crash: {
      ...common,
      image: DEMO,
      command: ["sh", "-c", "trap 'exit 3' TERM; echo $$PASSWORD; sleep 1d & wait"],
      stop_grace_period: "10s",
      secrets: ["key"],
      deploy: { ...on("w1"), replicas: 0, restart_policy: { condition: "none" } },
      healthcheck: {
        test: "read KEY </run/secrets/key; echo denied: $$PASSWORD $$KEY; exit 1",
        interval: "500ms",
        retries: 1,
      },
    },
  };
  const secrets = { key: { file: "./key" }, users: { file: "./users" } };
  writeFileSync(`${lab.scratch}/key`, MARKERS.secret);
  writeFileSync(`${lab.scratch}/users`, HTPASSWD);
  writeFileSync(FILE, JSON.stringify({ services, secrets }));
}

/** Sends a request from a container on m1 to one on w1, and one with a password through m1's router. */
async function sendTraffic(): Promise<void> {
  const get = `exec bank_client.1 timeout 2 wget -qO- http://web/version?${MARKERS.traffic}`;
  await eventually(async () => (await run(get, { mayFail: true })) === "served" || undefined);
  const curl = ["curl", "-sk", "-m", "2", "--noproxy", "*", "--resolve", `bank.test:443:${lab.address("m1")}`];
  const login = [...curl, "-u", `ann:${MARKERS.route}`, "https://bank.test/version"];
  await eventually(async () => (await lab.on("m1", login)).stdout === "served" || undefined);
}

/** Runs a task that prints the variable and fails its health check, and waits until Redis has this many capsules of such tasks. */
async function crash(count: number): Promise<string> {
  await run("service scale -d bank_crash=1");
  const dump = await eventually(async () => {
    const all = await redis.cli("default", "eval", DUMP, "0");
    // A capsule is stored twice, in the list and in full.
    return (all.match(/^exit\n3$/gm)?.length ?? 0) >= 2 * count ? all : undefined;
  });
  const tasks = async (): Promise<string> => run("service ps --no-trunc bank_crash");
  assert.match(await eventually(async () => /denied: .*/.exec(await tasks())?.[0]), /^denied: \*{3} \*{3}/);
  await run("service scale -d bank_crash=0");
  return dump;
}

async function containerOf(service: string): Promise<string> {
  return (await lab.untilRunning(service, 1))[0]?.status.container?.containerId ?? assert.fail(service);
}

/** What the deployer of this stack gets for these calls. */
async function answersFor(name: string, stack: string, calls: readonly string[]): ReturnType<typeof answersTo> {
  const { tls } = JSON.parse(await run(`user create ${name} --role deployer --stack ${stack}`)) as {
    tls: { ca: string };
  };
  const client = userClient(clusterPort, tls);
  const { id, meta } = await lab.control.getService({ ref: "bank_web" }, { signal: bound() });
  const [task] = await lab.untilRunning("bank_web", 1);
  const victim = { serviceId: id, version: meta?.version ?? 0, taskId: task?.id ?? "", image: IMAGE };
  return answersTo(client, calls, victim).finally(() => client.close());
}

test("the search finds a marker at any offset in base64, in hex and in gzip", () => {
  for (const prefix of ["", "a", "ab"])
    for (const encoding of ["utf8", "base64", "hex"] as const) {
      const text = Buffer.from(`${prefix}${MARKERS.secret}!`).toString(encoding);
      const packed = Buffer.concat([Buffer.from("before"), gzipSync(text.repeat(9)), Buffer.from("after")]);
      for (const data of [text, packed]) assert.deepEqual(markersIn(data), ["secret"]);
    }
});

// Deploys, updates, rolls back and uses a stack with the markers.
before(async () => {
  writeStack();
  const urls = `${redis.managerUrl}\n${redis.workerUrl}`;
  await run("swarm update --redis-url-stdin --redis-worker-url-stdin", { input: urls });
  await run(`login -u ann --password-stdin ${registry.host}`, { input: MARKERS.registry });
  await run("config create page -", { input: "closed" });
  await run("secret create spare -", { input: MARKERS.secret });
  await run("secret set spare -", { input: `${MARKERS.secret}-2` });
  for (const line of ["secret rm spare", "trash restore spare"]) await run(line);
  const deploy = `stack deploy --with-registry-auth -c ${FILE} bank`;
  writeFileSync(PHRASE, "a passphrase for the test");
  mkdirSync(REPOSITORY);
  await Promise.all([run(deploy), run(`volume destination add --passphrase-file ${PHRASE} disk ${REPOSITORY}`)]);
  for (const line of [`${deploy} --plan`, `stack diff -c ${FILE} bank`, `up --plan -f ${FILE} -p bank`])
    assert.match(await run(line, { version: 2 }), /env\[PASSWORD\]: <hidden>/, line);
  await run(`${deploy} -d`, { version: 2 });
  await run("operation wait");
  await run("stack wait bank");
  for (const line of ["rollback --plan bank", `env set --plan -p bank PASSWORD=${MARKERS.variable}-3`])
    assert.match(await run(line), /env\[PASSWORD\]: <hidden>/, line);
  await run("env import -p vault -", { input: `A=${MARKERS.variable}\n` });
  await run("env set -p vault B", { input: MARKERS.variable });
  await run("env unset -p vault A");
  await run("service rollback -d bank_web");
  await lab.until((view) => view.wanted("bank_web").find(({ spec }) => spec.container.env[0]?.endsWith("-1")));
  await run(`service create --plan -e A=${MARKERS.variable} ${DEMO} echo ${MARKERS.variable}`);
  await run(`service update --plan --env-add A=${MARKERS.variable} bank_web`);
  const container = await containerOf("bank_web");
  await sendTraffic();
  await run(`exec bank_web.1 /bin/busybox true ${MARKERS.exec}`);
  await run(`container exec ${container} /bin/busybox true ${MARKERS.exec}`, { node: "w1" });
  await run(`container exec ${container} missing ${MARKERS.exec}`, { node: "w1", mayFail: true });
  await run(`service run bank_web /bin/busybox true ${MARKERS.exec}`);
  for (const state of ["on", "off"]) await run(`route maintenance ${state} bank.test`);
});

test("Redis has events and capsules, and no marker", async () => {
  const dump = await crash(1);
  for (const part of [/:events:cluster:/, /:events:containers:/, /bank_web/]) assert.match(dump, part);
  assert.deepEqual(markersIn(dump), []);
});

test("backups have no marker, key or token, and none is written without a passphrase", async () => {
  await assert.rejects(
    Array.fromAsync(lab.local("m1").backup({ passphrase: "" }, { signal: bound() })),
    /must be encrypted/,
  );
  await run(`system backup -o ${BACKUP} --passphrase-file ${PHRASE}`);
  await run("volume backup --cluster-state");
  const files = [[BACKUP, readFileSync(BACKUP)] as const, ...filesBelow(REPOSITORY)];
  assert.deepEqual(findsIn(files), []);
  const token = (await lab.run("swarm", "join-token", "-q", "manager")).trim().split("-").at(-1) ?? "";
  for (const [path, bytes] of files)
    for (const text of ["PRIVATE KEY", token, HTPASSWD.trim()]) assert.ok(!bytes.includes(text), `${path}: ${text}`);
});

test("another stack's deployer gets no marker from any call", async () => {
  assert.deepEqual(findsIn(await answersFor("other", "shop", callsUpTo("admin"))), []);
});

test("no command prints a marker, also after a restore", async () => {
  const container = await containerOf("bank_web");
  const waiting = [...MAY_FAIL, ...READS].values();
  const work = async (): Promise<void> => {
    for (const line of waiting) {
      const node = line.startsWith("container ") ? "w1" : "m1";
      await run(line.replace("CONTAINER", container), { node, mayFail: MAY_FAIL.includes(line) });
    }
  };
  await Promise.all([work(), work(), work()]);
  assert.match(
    await run("system events --since 1 --until now --format json", { node: "w1" }),
    /exec_start: missing|exec_create: missing/,
  );
  const formerId = (await run("node inspect --format {{.ID}} self")).trim();
  await run("swarm leave --force");
  await run(`system restore --apply --passphrase-file ${PHRASE} ${BACKUP}`);
  // The host is a new node now, and gets the client's task once the former one is gone.
  await run(`node rm --force ${formerId}`);
  await lab.untilRunning("bank_client", 1);
  await sendTraffic();
  await run("system restore --status", { mayFail: true });
  for (const line of ["service diff bank_web", "diff --since 1h", "events --since 1 --until now"]) await run(line);
  assert.deepEqual(findsIn(outputs), []);
});

test("no packet between the nodes, no daemon's log and nothing in Redis has a marker", async () => {
  const logs = ["m1", "w1"].map((node) => [node, readFileSync(labNodePaths(lab.lab.name, node).log)] as const);
  const dump = await redis.cli("default", "eval", DUMP, "0");
  assert.deepEqual(findsIn([["capture", await endCapture()], ["Redis", dump], ...logs]), []);
});

test("with the exceptions on, the same search finds every marker", async () => {
  const endPlainCapture = await startCapture(lab);
  await run("swarm update --encrypt-data-path=false");
  await sendTraffic();
  assert.deepEqual(markersIn(await endPlainCapture()), ["route", "traffic"]);

  const state = await buffer(decryptBackup(createReadStream(BACKUP), readFileSync(PHRASE, "utf8")));
  for (const kind of ["registry", "secret", "variable"] as const) assert.ok(markersIn(state).includes(kind), kind);

  await run("service update -d --log-driver redis bank_crash");
  assert.deepEqual(markersIn(await crash(2)), ["variable"]);

  assert.deepEqual(markersIn(await run("service diff --show-values bank_web")), ["variable"]);
  const container = await containerOf("bank_web");
  await run(`exec -d ${container} /bin/busybox watch -n 99 true ${MARKERS.exec}`, { node: "w1" });
  assert.deepEqual(markersIn(await run(`container top ${container}`, { node: "w1" })), ["exec"]);

  const finds = findsIn(await answersFor("owner", "bank", callsUpTo("view")));
  for (const call of ["getService", "listRevisions", "watch", "readPast", "GET /services/{ref}"])
    assert.ok(finds.includes(`${call}: variable`), `${call} in ${finds.join()}`);
});

test("removals print no marker, and every command has run or is classified", async () => {
  const from = outputs.length;
  await run("service rm bank_crash");
  await run(`down -d -f ${FILE} -p bank`);
  await run("stack rm -d bank", { mayFail: true });
  assert.deepEqual(findsIn(outputs.slice(from)), []);
  assert.deepEqual(await unclassified(outputs.map(([line]) => line)), []);
});
