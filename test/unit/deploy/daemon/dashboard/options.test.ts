// The daemon's dashboard flags, and the checks of its certificate and port.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { checkPort } from "../../../../../deploy/daemon/dashboard/checks.ts";
import { hostsOf, settingsOf } from "../../../../../deploy/daemon/dashboard/settings.ts";
import { parseDaemonOptions } from "../../../../../deploy/daemon/settings/options.ts";
import { validateOptions } from "../../../../../deploy/daemon/settings/validate.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { writeServerCertificate } from "../../../../support/fixtures/server-certificate.ts";

const parse = (line: string) => parseDaemonOptions(line.replaceAll("+", "--dashboard-").split(" "));

test("the dashboard is off by default, and its flags must fit together", () => {
  assert.equal(parseDaemonOptions([]).dashboard, undefined);
  for (const [line, error] of [
    ["+addr example.com", /invalid --dashboard-addr .* such as 0.0.0.0:7443/],
    ["+url https://a.example", /need --dashboard-addr/],
    ["+addr :1 +url http://a.example", /invalid --dashboard-url/],
    ["+addr :1 +url https://a.example/path", /invalid --dashboard-url/],
    ["+addr :1 +url https://me@a.example", /invalid --dashboard-url/],
    ["+addr :1 +cert /c", /must both be set/],
    ["+addr :1 +cert c +key /k", /absolute paths/],
    ["+addr :1 +cert /c +key /k", /needs --dashboard-url/],
  ] as const)
    assert.throws(() => parse(line), error, line);
});

function settings(line: string, routeOrigins: readonly string[] = []) {
  const sources = { flags: parse(line).dashboard, ownHosts: ["192.0.2.1", "M1"], routeOrigins, nodeId: "n1" };
  return defined(settingsOf(sources), "the dashboard is on");
}

test("links use --dashboard-url, then the route, then the manager's address", () => {
  const route = ["https://dash.example"];
  assert.equal(settings("+addr :1 +url https://m1.example", route).entry, "https://m1.example/");
  assert.equal(settings("+addr :1", route).entry, "https://dash.example/.well-known/tsswarm/manager/n1");
  assert.equal(settings("+addr :1").entry, "https://192.0.2.1:1/");
  assert.equal(settingsOf({ flags: undefined, ownHosts: ["m1"], routeOrigins: [], nodeId: "n1" }), undefined);
});

test("the listener's certificate does not name the route's host", () => {
  assert.deepEqual(hostsOf(settings("+addr :1", ["https://dash.example"])), ["192.0.2.1", "m1"]);
});

test("links and the certificate use the URL, the listen address or the manager's own names", () => {
  assert.deepEqual(settings("+addr 0.0.0.0").origins, ["https://192.0.2.1:7443", "https://m1:7443"]);
  assert.deepEqual(settings("+addr :443").origins, ["https://192.0.2.1", "https://m1"]);
  assert.deepEqual(hostsOf(settings("+addr [2001:db8::1]:1")), ["2001:db8::1", "192.0.2.1", "m1"]);
  assert.deepEqual(settings("+addr :1 +url https://A.example:443/").origins, ["https://a.example"]);
});

test("--validate checks the dashboard's certificate", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/tsswarm-dashboard-`);
  t.after(() => rmSync(dir, { recursive: true }));
  for (const name of ["a", "b"])
    await writeServerCertificate({ cert: `${dir}/${name}.crt`, key: `${dir}/${name}.key` });
  const validate = (cert: string, key: string) =>
    validateOptions(parse(`+addr :1 +url https://localhost +cert ${dir}/${cert} +key ${dir}/${key}`));
  await validate("a.crt", "a.key");
  await assert.rejects(validate("a.crt", "b.key"), /--dashboard-key .* does not match --dashboard-cert/);
  await assert.rejects(validate("none", "a.key"), /--dashboard-cert .* must be a certificate .*ENOENT/);
  await assert.rejects(validate("a.crt", "a.crt"), /--dashboard-key .* must be a key/);
});

test("a dashboard port that is in use is reported", async () => {
  const server = createServer().unref();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const addr = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const { signal } = new AbortController();
  const impatient = { ...systemClock, sleep: () => Promise.resolve() };
  await assert.rejects(checkPort(addr, impatient, signal), /in use.*choose another --dashboard-addr/);
  const releasing = { ...systemClock, sleep: () => once(server.close(), "close").then(() => undefined) };
  await checkPort(addr, releasing, signal);
});
