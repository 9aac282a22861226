// Metrics of real nodes, scraped by Debian's Prometheus. It runs as a service with the manual's configuration and
// discovers nodes and tasks through the Docker API.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { daemonPid } from "../../deploy/lab/process.ts";
import { DOCUMENTED, METRICS_PAGE, valuesOf } from "../support/docs/metrics.ts";
import { cachePath } from "../support/setup-cache.ts";
import { ROOT } from "../support/source-tree.ts";
import { eventually } from "./support/timeouts.ts";
import { runProgram } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const PROGRAMS = cachePath("prometheus/usr/bin");
const NODES = ["m1", "m2", "w1"];
const WEB = 'container_label_com_docker_swarm_service_name="web"';
const SERVE = "mkdir /www; echo app_orders 7 >/www/metrics; exec busybox httpd -f -p 8080 -h /www";

assert.ok(existsSync(PROGRAMS), 'no Prometheus here: run "node deploy/setup.mjs cluster"');
const lab = await openTestLab({ name: "metr", managers: 2, workers: 1, metrics: true });
const socket = join(labNodePaths(lab.lab.name, "m1").runDir, "docker.sock");
const bind = (source: string, target = source): string => `--mount=type=bind,src=${source},dst=${target},ro`;
await lab.run("network", "create", "-d", "overlay", "monitoring");
await lab.create(
  ...["web", "--replicas=2", "--network=monitoring", "--constraint=node.hostname==w1", "--publish=8000:8080", "--init"],
  ...["--label=prometheus.port=8080", "--limit-memory=64m", "--limit-cpu=0.5", "--route=web.test:8080,tls=internal"],
  ...['--container-label=com.docker.compose.project=a"b\\c\nü', "--entrypoint=sh", "tsswarm/demo:1", "-c", SERVE],
);
await lab.untilRunning("web", 2);
for (const node of ["m1", "m2", "w1"])
  await eventually(async () => (await scrape(node)).includes("tsswarm_route_requests_total{") || undefined);
await lab.create(
  ...["prometheus", "--network=monitoring", "--constraint=node.hostname==m1", "--publish=9090:9090"],
  ...["/lib", "/lib64"].filter((path) => existsSync(path)).map((path) => bind(path)),
  ...[
    bind(PROGRAMS, "/opt"),
    bind(join(ROOT, "docs/examples/monitoring"), "/conf"),
    bind(socket, "/var/run/docker.sock"),
  ],
  ...["--entrypoint=/opt/prometheus", "tsswarm/demo:1", "--config.file=/conf/prometheus.yml"],
);

async function scrape(node: string): Promise<string> {
  return (await lab.http("m1", `http://${lab.address(node)}:9323/metrics`)) ?? assert.fail(`${node} does not answer`);
}

/** Returns undefined while Prometheus is unavailable, or if the query is invalid. */
async function query(text: string): Promise<number[] | undefined> {
  const answer = await lab.http(
    "m1",
    `http://${lab.address("m1")}:9090/api/v1/query?query=${encodeURIComponent(text)}`,
  );
  if (answer === undefined) return undefined;
  const { data } = JSON.parse(answer) as { data: { result: { value: [number, string] }[] } };
  return data.result.map(({ value }) => Number(value[1]));
}

test("a node reports the usage of its containers and published ports", async () => {
  await eventually(() => lab.http("m1", `http://${lab.address("w1")}:8000/metrics`));
  const before = await scrape("w1");
  const id = (await lab.tsswarm("w1", ["ps", "-q", "--filter=name=web.1"])).stdout.trim();
  await lab.tsswarm("w1", ["exec", id, "dd", "if=/dev/zero", "of=/dev/shm/x", "bs=1M", "count=20"]);
  assert.equal(await lab.http("m1", `http://${lab.address("w1")}:8000/metrics`), "app_orders 7\n");
  const after = await scrape("w1");
  const rise = (name: string, part: string): number => {
    const sum = (text: string): number => valuesOf(text, name, part).reduce((all, each) => all + each);
    return sum(after) - sum(before);
  };
  assert.equal(Math.round(rise("container_memory_working_set_bytes", 'name="web.1"') / 1e7), 2);
  assert.ok(rise("container_cpu_usage_seconds_total", 'name="web.1"') > 0);
  assert.ok(rise("container_network_transmit_bytes_total", WEB) > 100);
  assert.equal(rise("tsswarm_port_connections_total", 'port="8000",protocol="tcp",service="web"'), 1);
  assert.deepEqual(valuesOf(after, "container_spec_memory_limit_bytes", WEB), [2 ** 26, 2 ** 26]);
  assert.deepEqual(valuesOf(after, "container_spec_cpu_quota", WEB), [50_000, 50_000]);
});

test("the metrics pass promtool and match the manual", async () => {
  const texts = await Promise.all(NODES.map(scrape));
  for (const input of texts) {
    const checked = await runProgram([join(PROGRAMS, "promtool"), "check", "metrics"], { input });
    assert.deepEqual(checked, { code: 0, stdout: "", stderr: "" });
  }
  // The lab has no Redis, replicas, moves or backups.
  const expected = DOCUMENTED.filter((name) => !/^tsswarm_(redis|volume|backup)_/.test(name));
  assert.deepEqual(new Set(texts.join("").match(/(?<=^# TYPE )\w+/gm)), new Set(expected));
});

test("the services discovery role finds a service at its virtual IP", async () => {
  const file = join(lab.scratch, "services.yml");
  const job = { job_name: "all", dockerswarm_sd_configs: [{ host: `unix://${socket}`, role: "services" }] };
  await writeFile(file, JSON.stringify({ scrape_configs: [job] }));
  const vip = await lab.run("service", "inspect", "web", "--format={{range .Endpoint.VirtualIPs}}{{.Addr}}{{end}}");
  const discover = [join(PROGRAMS, "promtool"), "check", "service-discovery", "--timeout=2s", file, "all"];
  const wanted = `"__address__": "${vip.split("/")[0]}:8000"`;
  await eventually(async () => (await runProgram(discover)).stdout.includes(wanted) || undefined);
});

test("Prometheus finds and scrapes nodes and tasks, and counts the cluster once", async () => {
  const wanted = {
    'sum(up{job="nodes",instance=~"m1|m2|w1"})': 3,
    'sum(app_orders{service="web",node="w1"})': 14,
    "count(up)": 5,
    'sum(tsswarm_nodes{state="ready"})': 3,
    'sum(tsswarm_service_tasks{service="web",state="running"})': 2,
    'sum(tsswarm_service_desired_replicas{service="web"})': 2,
    'sum(tsswarm_raft_members{state="reachable"})': 2,
    "sum(tsswarm_raft_is_leader)": 1,
    "sum(tsswarm_raft_has_leader)": 2,
    "sum(tsswarm_raft_commit_duration_seconds_sum) > bool 0": 1,
    "sum(tsswarm_passes_duration_seconds_sum) > bool 0": 1,
    'count(container_last_seen{id=~"/docker/.*",container_label_com_docker_compose_project="a\\"b\\\\c\\nü"})': 2,
  };
  for (const [text, value] of Object.entries(wanted)) {
    const isSo = async (): Promise<true | undefined> => (await query(text))?.[0] === value || undefined;
    await eventually(isSo, () => `${text} is ${value}`, { stepMs: 250 });
  }
  const metadata = await lab.http("m1", `http://${lab.address("m1")}:9090/api/v1/metadata`);
  assert.match(metadata ?? "", /"process_cpu_seconds":/, "only OpenMetrics names a counter without _total");
  const examples = /^## Queries\n(.*?)^## /ms.exec(METRICS_PAGE)?.[1]?.match(/(?<=^ {4})[^#\n].*/gm) ?? assert.fail();
  for (const example of examples) {
    assert.notEqual(await query(example), undefined, example);
    // The cluster is healthy, so an alert query returns data only without its condition.
    const expression = example.replace(/^absent| [<>] [\d. *]+$/, "");
    await eventually(
      async () => (await query(expression))?.[0],
      () => expression,
      { stepMs: 250 },
    );
  }
});

test("new tasks continue the series of their slots", async () => {
  const series = async (): Promise<unknown> => new Set((await scrape("w1")).match(/^container_\w+\{.*\}/gm));
  const before = await series();
  const old = new Set((await lab.untilRunning("web", 2)).map(({ id }) => id));
  await lab.run("service", "update", "-d", "--force", "--update-parallelism=0", "web");
  await lab.until((view) => view.wanted("web").every(({ id }) => !old.has(id)) || undefined);
  await lab.untilRunning("web", 2);
  assert.deepEqual(await series(), before);
});

test("a removed service leaves no series and no open file", async () => {
  const fds = `/proc/${daemonPid(lab.lab, "w1")}/fd`;
  const held = async (): Promise<string> =>
    (await runProgram(["find", fds, "-lname", "*/memory.stat*", "-o", "-lname", "*/net/dev*"])).stdout;
  assert.notEqual(await held(), "");
  await lab.remove("web");
  await eventually(async () => (await held()) === "" || undefined);
  for (const node of NODES) await eventually(async () => !(await scrape(node)).includes('"web') || undefined);
});

test("publishing the metrics port gives a warning, and the metrics keep the port", async () => {
  await lab.create("clash", "--publish=9323:80", "tsswarm/demo:1");
  const warning = "port 9323/tcp is already in use on m1, m2, w1, so service clash is not published there";
  await eventually(
    async () => (await lab.tsswarm("m1", ["service", "ps", "clash"])).stderr.includes(warning) || undefined,
  );
  assert.match(await scrape("w1"), /^tsswarm_build_info/m);
});

test("a service recreated while its old tasks stop has no duplicate series", async () => {
  const words = ["--stop-grace-period=5m", "--entrypoint=sleep", "tsswarm/demo:1", "999"];
  await lab.create("again", ...words);
  await lab.untilRunning("again", 1);
  await lab.run("service", "rm", "again");
  await lab.create("again", "--replicas=0", ...words);
  const text = (await Promise.all(NODES.map(scrape))).join("");
  assert.deepEqual(valuesOf(text, "tsswarm_service_desired_replicas", '"again"'), [0]);
});

test("a manager without a quorum reports that and omits the cluster metrics", async () => {
  await lab.kill("m2");
  await eventually(async () => valuesOf(await scrape("m1"), "tsswarm_raft_has_leader")[0] === 0 || undefined);
  assert.doesNotMatch(await scrape("m1"), /tsswarm_nodes|tsswarm_service_/);
});
