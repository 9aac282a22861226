// Tests that real requests show up in the routers' metrics and in `service stats`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../cluster/support/network-containers.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { DOCUMENTED, valuesOf } from "../support/docs/metrics.ts";

/** Serves "/", and fails "/cgi-bin/fail" with a 500. */
const SERVE = `mkdir -p /www/cgi-bin; echo ok >/www/index.html
printf '#!/bin/sh\\nprintf "Status: 500 Failed\\\\r\\\\n\\\\r\\\\n"' >/www/cgi-bin/fail; chmod +x /www/cgi-bin/fail
exec busybox httpd -f -p 8080 -h /www`;
const FLAGS = ["--constraint", "node.hostname==m1", "--stop-grace-period", "1ms"];

const lab = await openTestLab({ name: "htraf", workers: 1, metrics: true });
await lab.run("service", "create", "--name", "shop", "--route", "shop.test:8080", ...FLAGS, DEMO, "sh", "-c", SERVE);

async function call(node: string, path: string, times: number): Promise<void> {
  const url = `http://${lab.address(node)}${path}?[1-${times}]`;
  assert.equal((await lab.on("m1", ["curl", "-s", "-m", "20", "-H", "Host: shop.test", url])).code, 0);
}

async function scrape(node: string): Promise<string> {
  return (await lab.http(node, `http://${lab.address(node)}:9323/metrics`)) ?? assert.fail("no metrics");
}

test("each router counts exactly the requests that it received, even without a task of the service", async () => {
  await call("m1", "/", 5);
  await call("w1", "/", 17);
  await call("w1", "/cgi-bin/fail", 3);
  const counts = async (node: string): Promise<string> => {
    const text = await scrape(node);
    const of = (name: string, ...parts: string[]): number[] =>
      valuesOf(text, `tsswarm_route_${name}`, 'service="shop"', ...parts);
    return [of("requests_total"), of("errors_total"), of("response_duration_seconds_bucket", "+Inf")].join(" ");
  };
  await until(async () => (await counts("m1")) === "5 0 5" && (await counts("w1")) === "20 3 20");
  // Only the leader has the metrics of certificates.
  const exported = (await scrape("w1")).match(/(?<=^# TYPE )tsswarm_route_\w+/gm);
  assert.deepEqual(
    exported,
    DOCUMENTED.filter((name) => /^tsswarm_route_(?!certificate_)/.test(name)),
  );
});

test("service stats shows the requests, and has no such columns for other services", async () => {
  await until(async () => {
    const format = "{{.Name}} {{.Requests}} {{.ErrorPerc}} {{.LatencyP95}}";
    const [shown] = await Promise.all([
      lab.run("service", "stats", "--no-stream", "--format", format),
      call("w1", "/cgi-bin/fail", 50),
    ]);
    return /^shop [1-9][\d.]* 100.00% [\d.]+m?s$/m.test(shown);
  });
  await lab.create("db", ...FLAGS, DEMO);
  assert.match(await lab.run("service", "stats", "--no-stream", "shop"), /REQ\/s/);
  assert.doesNotMatch(await lab.run("service", "stats", "--no-stream", "db"), /REQ\/s/);
});

test("the series end with the last route", async () => {
  await lab.remove("shop");
  await until(async () => !(await scrape("w1")).includes("tsswarm_route_"));
});
