// Tests metrics without a daemon: the flag, both formats, the server's responses and limits, and cgroup v2 container
// series.

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { normalizeConfig } from "../../../../../agent/engine/config.ts";
import type { ContainerView, DetailedSample } from "../../../../../agent/index.ts";
import { sampleContainer } from "../../../../../agent/stats/container-sample.ts";
import { Meters } from "../../../../../agent/stats/meters.ts";
import { parseMetricsAddr } from "../../../../../deploy/daemon/metrics/address.ts";
import { ContainerLabels } from "../../../../../deploy/daemon/metrics/container-labels.ts";
import { containerFamilies } from "../../../../../deploy/daemon/metrics/containers.ts";
import {
  CONCURRENT_SCRAPES_MAX,
  MetricsServer,
  type MetricsServerOptions,
} from "../../../../../deploy/daemon/metrics/server.ts";
import { metricsText } from "../../../../../deploy/daemon/metrics/text.ts";
import { parseDaemonOptions } from "../../../../../deploy/daemon/settings/options.ts";
import { usageV2 } from "../../../../../native/cgroup/usage.ts";
import { CgroupMeter, type Container } from "../../../../../native/index.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { ContainerConfig } from "../../../../../proto/gen/containers.ts";
import { DurationHistogram, type MetricFamily, counter, gauge } from "../../../../../proto/model/monitoring/metrics.ts";
import { eventually } from "../../../../cluster/support/timeouts.ts";
import { DOCUMENTED, valuesOf } from "../../../../support/docs/metrics.ts";
import { readSources } from "../../../../support/source-tree.ts";
import { folderOf } from "../http/served.ts";

const FAMILIES = [
  counter("a_total", 'An "a".', [{ labels: { b: 'x"\\\n\u001B', c: "" }, value: 2 }]),
  gauge("d", "D.", []),
];
const LINE = 'a_total{b="x\\"\\\\\\n\uFFFD"} 2\n';
const CLASSIC = `# HELP a_total An "a".\n# TYPE a_total counter\n${LINE}`;
const OPEN = `# HELP a An \\"a\\".\n# TYPE a counter\n${LINE}# EOF\n`;
const V2 = {
  "cpu.stat": "usage_usec 1500000\nuser_usec 1000000\nsystem_usec 500000",
  "memory.current": "5000",
  "memory.stat": "anon 1000\nfile 3500\ninactive_file 2000",
  "io.stat": "8:0 rbytes=10 wbytes=20 rios=1 wios=2\n8:16 rbytes=1 wbytes=2 rios=1 wios=2",
  "pids.current": "3",
};

const textOf = (families: readonly MetricFamily[]): string => [...metricsText(families, "classic")].join("");

function sampled(t: TestContext, id: string, files: Readonly<Record<string, string>> = V2): DetailedSample | undefined {
  const config = normalizeConfig(
    ContainerConfig.create({ networkMode: "host", container: { image: "web:1@sha256:ab" } }),
  );
  const view = { id, name: `web.1.${id}`, owner: "task", config, state: { startedAtMs: 0 } } as ContainerView;
  const dir = folderOf(t);
  for (const [file, text] of Object.entries(files)) writeFileSync(`${dir}/${file}`, text);
  const running = { usage: (read) => usageV2(dir, read) } as Container;
  return sampleContainer(running, view);
}

async function serve(t: TestContext, collect: MetricsServerOptions["collect"], port = 0): Promise<URL> {
  const server = new MetricsServer({ collect, clock: systemClock, logger: silentLogger });
  t.after(() => server.close());
  return new URL(`http://127.0.0.1:${await server.listen({ host: "127.0.0.1", port })}/metrics`);
}

test("--metrics-addr is off by default, and defaults to Docker's port", () => {
  assert.equal(parseDaemonOptions([]).metricsAddr, undefined);
  assert.deepEqual(
    ["0.0.0.0", ":81", "localhost:81", "::1", "[::]:81"].map((text) =>
      Object.values(parseMetricsAddr(text) ?? {}).join(),
    ),
    ["0.0.0.0,9323", ",81", "127.0.0.1,81", "::1,9323", "::,81"],
  );
  for (const text of ["9323", "eth0", ":0", ":65536", "http://0.0.0.0:1", "1.2.3.4:"])
    assert.throws(() => parseMetricsAddr(text), /invalid --metrics-addr .* such as 0.0.0.0:9323/);
});

test("a histogram counts a duration in each bucket that covers it", () => {
  const times = new DurationHistogram();
  for (const ms of [1, 999, 60_000]) times.add(ms);
  const text = textOf([times.histogram("t_seconds", "T.")]);
  const buckets = ["0.0005", "0.001", "1.0", "+Inf"].flatMap((le) => valuesOf(text, "t_seconds_bucket", `"${le}"`));
  assert.deepEqual(buckets, [0, 1, 2, 3]);
  assert.match(text, /_count 3\nt_seconds_sum 61\n$/);
});

test("the response has the requested format and encoding", async (t) => {
  const url = await serve(t, () => Promise.resolve(FAMILIES));
  for (const [accept, encoding, wanted] of [
    ["*/*", "identity", CLASSIC],
    ["application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.3", "gzip", OPEN],
    ["text/plain, application/openmetrics-text; q=0.2", "gzip;q=0", CLASSIC],
  ] as const) {
    const answer = await fetch(url, { headers: { accept, "accept-encoding": encoding } });
    assert.equal(await answer.text(), wanted);
    assert.match(answer.headers.get("content-type") ?? "", wanted === OPEN ? /openmetrics/ : /text\/plain/);
    assert.equal(answer.headers.has("content-encoding"), encoding === "gzip");
  }
  assert.equal((await fetch(url.origin)).status, 404);
  assert.equal((await fetch(url, { method: "POST" })).status, 405);
  await assert.rejects(
    serve(t, () => Promise.resolve([]), Number(url.port)),
    /in use.*choose another --metrics-addr/,
  );
});

test("scrapes share a collection, an excess scrape is rejected, and a failed collection is not cached", async (t) => {
  const first = Promise.withResolvers<MetricFamily[]>();
  let looks = 0;
  const url = await serve(t, () => (++looks === 1 ? first.promise : Promise.resolve(FAMILIES)));
  const statuses = Array.from({ length: CONCURRENT_SCRAPES_MAX + 1 }, async () => (await fetch(url)).status);
  assert.equal(await Promise.race(statuses), 503);
  first.reject(new Error("no disk"));
  assert.equal((await Promise.all(statuses)).filter((status) => status === 500).length, CONCURRENT_SCRAPES_MAX);
  assert.equal(await (await fetch(url)).text(), CLASSIC);
});

test("scrapers that disconnect free their slots", async (t) => {
  const look = Promise.withResolvers<MetricFamily[]>();
  const url = await serve(t, () => look.promise);
  const sockets = Array.from({ length: CONCURRENT_SCRAPES_MAX + 1 }, () => connect(Number(url.port), url.hostname));
  for (const socket of sockets) socket.write("GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n".repeat(2));
  await Promise.race(sockets.map((socket) => once(socket, "data")));
  for (const socket of sockets) socket.destroy();
  assert.equal((await fetch(url)).status, 503);
  look.resolve(FAMILIES);
  await eventually(async () => (await fetch(url)).ok || undefined, undefined, { boundMs: 10_000 });
});

test("the v2 files give cAdvisor's values, and a removed group gives none", (t) => {
  const text = textOf(containerFamilies(new ContainerLabels().of([sampled(t, "a") ?? assert.fail()]), 0));
  const names = [
    "cpu_usage_seconds_total",
    "memory_working_set_bytes",
    "memory_rss",
    "memory_cache",
    "fs_writes_bytes_total",
  ];
  const values = names.flatMap((name) => valuesOf(text, `container_${name}`, 'name="web.1",image="web:1"'));
  assert.deepEqual(values, [1.5, 3000, 1000, 3500, 22]);
  assert.equal(sampled(t, "a", {}), undefined);
});

test("two containers of one slot each keep a series, and a third takes the one that is free", (t) => {
  const labeller = new ContainerLabels();
  const look = (...ids: string[]): string[] =>
    labeller.of(ids.flatMap((id) => sampled(t, id) ?? [])).map(({ labels, sample }) => `${sample.id} ${labels["id"]}`);
  assert.deepEqual(look("b", "a"), ["a /docker/web.1", "b /docker/web.1/2"]);
  assert.deepEqual(look("c", "b"), ["b /docker/web.1/2", "c /docker/web.1"]);
});

test("open files use at most a quarter of the daemon's limit, and are closed when a container exits", async () => {
  const meters = new Meters(32);
  const end = Promise.withResolvers<never>();
  const started = (): Container => ({ wait: () => end.promise }) as unknown as Container;
  const [first, second] = [started(), started()];
  assert.equal(meters.of(first) ?? assert.fail(), meters.of(first));
  assert.equal(meters.of(second), undefined);
  end.reject(new Error("its shim is lost"));
  await assert.rejects(end.promise);
  assert.notEqual(meters.of(second), undefined);
});

test("a file that is kept open is read again in full", (t) => {
  const [dir, meter] = [folderOf(t), new CgroupMeter()];
  t.after(() => meter.close());
  for (const text of ["12", "3", "4".repeat(5_000)]) {
    writeFileSync(`${dir}/io.stat`, text);
    assert.equal(meter.read(dir, "io.stat"), text);
  }
});

test("the manual lists exactly the metrics that the code exports", () => {
  const made = readSources(/\.ts$/)
    .filter(({ path }) => !path.startsWith("test/"))
    .flatMap(({ text }) => [...text.matchAll(/\b(?:gauge|counter|histogram)\(\s*"(\w+)"/g)].map(([, name]) => name));
  assert.deepEqual(new Set(DOCUMENTED), new Set([...made, ...containerFamilies([], 0).map(({ name }) => name)]));
});
