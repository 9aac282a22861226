// `route ls`, `route inspect` and the wait for routers, against scripted responses.

import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { RouteConfig_Tls, RouterConfig } from "../../../../../proto/gen/route-specs.ts";
import {
  type CertificateStatus,
  type ListRoutesResponse,
  type RouteStatus,
  type RouterStatus,
  CertificateStatus_State as State,
} from "../../../../../proto/gen/routes.ts";
import { parseRoute } from "../../../../../proto/model/routes/text.ts";
import { showProgress } from "../../../../../deploy/cli/service/progress.ts";
import { untilServed } from "../../../../../deploy/client/operations/route/wait.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { bufferedText } from "../../../../support/buffered-text.ts";

interface Scene {
  readonly certificate?: Partial<CertificateStatus>;
  readonly failures?: RouteStatus["failures"];
  readonly pending?: readonly string[];
  readonly routers?: readonly Partial<RouterStatus>[];
}

function response({ certificate, failures = [], pending = [], routers = [{}, {}] }: Scene): ListRoutesResponse {
  const plain = { host: "b.test", state: State.NONE, source: RouteConfig_Tls.NONE, expiresAtMs: 0, message: "" };
  const valid = { ...plain, host: "a.test", state: State.VALID, source: RouteConfig_Tls.ACME, expiresAtMs: 2e12 };
  const route = { id: "r1", serviceId: "s1", serviceName: "shop", config: parseRoute("a.test/api:8080,host=b.test") };
  return {
    routes: [
      {
        ...route,
        certificates: [{ ...valid, ...certificate }, plain],
        pendingNodeIds: pending,
        servingTasks: 3,
        closedTasks: [],
        failures,
      },
    ],
    routers: routers.map((router, at) => ({
      nodeId: `n${at}`,
      hostname: `host${at}`,
      error: "",
      down: false,
      draining: false,
      ...router,
    })),
    config: RouterConfig.create({ httpPort: 80, httpsPort: 8443 }),
  };
}

/** Answers with each scene in turn, and then repeats the last. */
function scripted(...scenes: readonly (Scene | SwarmError)[]): { listRoutes(): AsyncGenerator<ListRoutesResponse> } {
  const left = [...scenes];
  return {
    async *listRoutes() {
      const scene = (left.length > 1 ? left.shift() : left[0]) ?? {};
      yield await (scene instanceof SwarmError ? Promise.reject(scene) : Promise.resolve(response(scene)));
    },
  };
}

/** Returns the output. The clock advances by `stepMs` for each response. */
function wait(stepMs: number, ...scenes: readonly (Scene | SwarmError)[]): Promise<string> {
  return waitFor({ serviceIds: ["s1"] }, stepMs, scenes);
}

async function waitFor(
  request: Parameters<typeof untilServed>[1],
  stepMs: number,
  scenes: readonly (Scene | SwarmError)[],
): Promise<string> {
  const [output, control] = [new PassThrough(), scripted(...scenes)];
  let nowMs = 0;
  const context = {
    stdout: output,
    stderr: output,
    signal: new AbortController().signal,
    control: () => Promise.resolve(control),
    clock: { monotonicMs: () => nowMs, sleep: () => Promise.resolve((nowMs += stepMs)) },
  } as unknown as Context;
  await showProgress(context, {}, (on) => untilServed(context, request, on));
  return bufferedText(output);
}

test("route ls has a row for each host, and warns about what is wrong", async () => {
  const control = scripted({ routers: [{}, { error: "port 80 is in use" }], certificate: { message: "CA is down" } });
  const run = (line: string): ReturnType<typeof runCommand> => runCommand(line.split(" "), { control });
  const { err, out } = await run("route ls");
  assert.deepEqual(out.trimEnd().replaceAll(/ +/g, " ").split("\n"), [
    "ROUTE SERVICE PORT TASKS TLS CERTIFICATE EXPIRES ROUTERS",
    "a.test/api shop 8080 3 acme valid 2033-05-18 1/2",
    "b.test/api shop 8080 3 none 1/2",
  ]);
  assert.equal(err, "WARNING: router host1: port 80 is in use\nWARNING: certificate for a.test: CA is down\n");
  assert.equal((await run("route ls -q -f certificate=none -f service=shop")).out, "b.test/api\n");
  assert.equal((await run("route ls --format {{.URL}} -f host=A.test")).out, "https://a.test:8443/api\n");
  assert.match((await run("route inspect --pretty a.test/api")).out, /host0: ready\n - host1: failed: port 80/);
  assert.deepEqual(await run("route inspect -f {{.Spec.Port}} B.test/api/ b.test"), {
    out: "8080\n",
    err: "Error: no such route: b.test\n",
    code: 1,
  });
});

test("a router's error about a route is shown with the route", async () => {
  const control = scripted({ failures: [{ nodeId: "n1", message: "bad key" }] });
  const { err, out } = await runCommand(["route", "ls"], { control });
  assert.match(out, /1\/2/);
  assert.equal(err, "WARNING: router host1: bad key\n");
  const inspected = await runCommand(["route", "inspect", "--pretty", "a.test/api"], { control });
  assert.match(inspected.out, /host0: ready\n - host1: failed: bad key/);
});

test("the wait outlasts an election and a pending certificate, and skips routers that are down", async () => {
  const routers = [{}, { down: true, error: "the node is down" }];
  const pending = { routers, certificate: { state: State.PENDING } };
  assert.deepEqual((await wait(1, new SwarmError("Unavailable", "no leader"), pending, { routers })).split("\n"), [
    "Waiting for certificates...",
    "WARNING: these routers are down: host1",
    "Service shop is served at https://a.test:8443/api",
    "Service shop is served at http://b.test/api",
    "",
  ]);
});

test("the wait fails with the reason", async () => {
  for (const [scene, reason] of [
    [{ routers: [{}, { error: "port 80 is in use" }] }, /router host1: port 80 is in use$/],
    [{ failures: [{ nodeId: "n0", message: "bad key" }] }, /:\n {2}router host0: bad key$/],
    [{ pending: ["n0"] }, /router host0 has not confirmed/],
    [{ routers: [] }, /no node is a router/],
    [{ routers: [{ down: true }] }, /every router is down/],
    [{ certificate: { state: State.PENDING } }, /certificate for a\.test is still pending/],
    [{ certificate: { state: State.FAILED, message: "no DNS record" } }, /a\.test has no certificate: no DNS record/],
    [{ certificate: { state: State.EXPIRED } }, /has expired/],
  ] as const)
    await assert.rejects(wait(120_000, scene), { code: "FailedPrecondition", message: reason });
});

test("a missing certificate fails the wait, unless the routes were not part of the change", async () => {
  const certificate = { state: State.FAILED, message: "no DNS record" };
  await assert.rejects(
    wait(1_000, { certificate }),
    /change is saved.*\n {2}a\.test has no certificate: no DNS record$/,
  );
  await assert.rejects(wait(1_000, { certificate, pending: ["n0"] }), /has not confirmed/);
  const output = await waitFor({ serviceIds: ["s1"], toleratesCluster: true }, 1_000, [{ certificate }]);
  assert.match(output, /routes are not served:\n {2}a\.test has no certificate: no DNS record\n.*b\.test\/api\n$/);
});

test("the wait gives DNS-01 15 minutes, and the routers their time after it", async () => {
  const pending = { certificate: { state: State.PENDING, awaitsDns: true } };
  assert.match(await wait(600_000, pending, {}), /is served at https/);
  assert.match(await wait(40_000, pending, { pending: ["n0"] }, {}), /is served at https/);
  await assert.rejects(wait(900_000, pending), /still pending/);
});
