// Calls every RPC and route that viewers may call, as each role, and compares the markers that come back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LOCAL_PERMISSIONS } from "../../../../../deploy/daemon/access/local-permissions.ts";
import { ROUTE_PERMISSIONS } from "../../../../../deploy/daemon/access/route-permissions.ts";
import { CONTROL_PERMISSIONS } from "../../../../../proto/model/users/control-permissions.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { ControlService } from "../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { LocalService } from "../../../../../proto/gen/local.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { filtersQuery } from "../../../../support/servers/api-client.ts";
import type { Role } from "./marked-cluster.ts";
import { CONTROL, EVENTS, LOCAL, ROUTE_CALLS, WEB, daemon, failed, marked, rpc, viewable } from "./read-calls.ts";

const { call, gate } = daemon;
const { as, earlierMs } = marked;

/** The markers in all responses, with the calls that returned them. */
async function markersFor(role: Role): Promise<ReadonlyMap<string, readonly string[]>> {
  const found = new Map<string, readonly string[]>();
  const note = (name: string, text: string): void => {
    const decoded = text.replace(/"Data":"([^"]*)"/g, (_all, data: string) => atob(data));
    for (const marker of new Set(decoded.match(/(?<=LEAK_)[a-z]+(_[a-z]+)*/g)))
      found.set(marker, [...(found.get(marker) ?? []), name]);
  };
  for (const name of viewable(CONTROL_PERMISSIONS))
    for (const input of defined(CONTROL[name], `a request for ${name}`))
      note(name, await rpc({ service: ControlService, handlers: gate.control }, { name, input, role }));
  for (const name of viewable(LOCAL_PERMISSIONS))
    for (const input of defined(LOCAL[name], `a request for ${name}`))
      note(name, await rpc({ service: LocalService, handlers: gate.local }, { name, input, role }));
  for (const key of viewable(ROUTE_PERMISSIONS)) {
    const [method = "", path = ""] = key.split(" ");
    for (const url of ROUTE_CALLS[key] ?? [path]) note(key, await call(role, `${method} ${url}`));
  }
  return found;
}

const OF_STACK = ["args", "check", "command", "config", "env", "form", "health", "lines", "log", "volume", "refusal"];
const ofVolume = (owner: string): string[] => ["backup", "job", "move", "restore"].map((kind) => `${owner}_${kind}`);
const OF_CLUSTER = [
  ...["alert", "attached", "default_log", "exec", "image_label", "local_image", "local_network", "local_volume"],
  ...["login", "manager_token", "mirror", "proxy", "redis", "redis_error", "registry", "standalone", "webhook"],
  ...["worker_token", "directory", ...ofVolume("other")],
];

test("a viewer gets no marker", async () => {
  assert.deepEqual(await markersFor("viewer"), new Map());
});

test("a deployer gets the markers of their own stack wherever an admin does, and no others", async () => {
  const [found, all] = [await markersFor("owner"), await markersFor("admin")];
  assert.deepEqual([...found.keys()].sort(), [...OF_STACK, ...ofVolume("own")].sort());
  // The stored certificate, which only admins can watch, also has the order's URLs.
  const expected = (marker: string) => all.get(marker)?.filter((name) => marker !== "refusal" || name !== "watch");
  for (const [marker, calls] of found) assert.deepEqual(calls, expected(marker), marker);
});

test("an admin gets every marker, and a task's error wherever it is quoted", async () => {
  const found = await markersFor("admin");
  assert.deepEqual([...found.keys()].sort(), [...OF_STACK, ...ofVolume("own"), ...OF_CLUSTER].sort());
  for (const name of ["getService", "watchDeployment", "why", "watch", "readPast", "GET /events", "GET /tasks"])
    assert.ok(found.get("health")?.includes(name), name);
  for (const name of ["why", "listRoutes"]) assert.ok(found.get("refusal")?.includes(name), name);
  for (const name of ["listRevisions", "getNetwork", "diffPast"]) assert.ok(found.get("env")?.includes(name), name);
});

test("event filters match only what the caller sees", async () => {
  const guesses = { event: ["exec_create: LEAK_exec"], label: [`reason=${failed.status.error}`] };
  for (const [key, values] of Object.entries(guesses)) {
    const target = `GET ${EVENTS}&${filtersQuery({ [key]: values })}`;
    assert.notEqual(await call("admin", target), "", key);
    assert.equal(await call("viewer", target), "", key);
  }
});

test("a viewer sees the state, with hidden values marked", async () => {
  const service = await gate.control.getService(WEB, as.viewer);
  const { args, env, healthcheck, image, mounts } = defined(service.spec?.task?.container, "the container");
  assert.deepEqual(
    [image, args, env, healthcheck?.test, mounts[0]?.volumeOptions["o"], service.spec?.labels["team"]],
    ["web:2", ["<hidden>"], ["PASSWORD=<hidden>", "CERT=<hidden>"], ["CMD-SHELL", "<hidden>"], "<hidden>", "checkout"],
  );
  const paused = `update paused due to failure or early termination of task ${failed.id}: task: unhealthy container: <hidden>`;
  assert.equal((await gate.control.why(WEB, as.viewer)).reason, `the update is paused: ${paused}`);
  const progress = await Array.fromAsync(gate.control.watchDeployment({ stack: "shop", requestId: "" }, as.viewer));
  assert.match(progress.at(-1)?.deployment?.reason ?? "", /^service shop_web: .*unhealthy container: <hidden>$/);
  const events = await call("viewer", `GET ${EVENTS}`);
  for (const text of ['"Action":"exec_create: <hidden>"', '"Action":"failed"', '"image.new":"web:2"'])
    assert.ok(events.includes(text), text);
  assert.match(await call("viewer", "GET /networks/bridge"), /shop_web\.1\.t1/);
});

test("a viewer's diff names the hidden fields that changed", async () => {
  const [page] = await Array.fromAsync(gate.local.diffPast({ sinceMs: earlierMs }, as.viewer));
  const { change, fields } = defined(
    page?.objects.find(({ name, type }) => type === "service" && name === "shop_web"),
    "the service",
  );
  assert.equal(change, "changed");
  for (const line of ["image: web:1 -> web:2", "env[PASSWORD]: <hidden>", "args: <hidden>"])
    assert.ok(fields.includes(`~ task.container.${line}`), fields.join("\n"));
});

test("the lookups that `docker inspect` tries before services are not found, and say why", async () => {
  const expected = { code: "NotFound", message: /^user viewer \(viewer\) may not run `\w+ (logs\|exec\|)?inspect`/ };
  for (const path of ["containers/c1/json", "images/web/json", "volumes/data", "plugins/p/json"])
    await assert.rejects(call("viewer", `GET /${path}`), expected);
  await assert.rejects(call("viewer", "GET /containers/c1/logs"), { code: "PermissionDenied" });
});

test("a viewer may not watch the kinds that are for admins", async () => {
  const watch = gate.control.watch({ kinds: ["webhook"], serviceId: "", includePresent: true }, as.viewer);
  await assert.rejects(Array.fromAsync(watch), /may not watch the kind webhook: it requires the admin role/);
});

test("a deployer cannot compare guesses with another stack's values", async () => {
  const { id, spec } = await gate.control.getService(WEB, as.viewer);
  const file = await gate.control.getFile({ kind: FileKind.CONFIG, ref: "shop_settings" }, as.viewer);
  const config = { kind: FileKind.CONFIG, ref: "shop_settings", spec: file.file?.spec };
  const version = file.file?.meta?.version ?? 0;
  const own = spec && { ...spec, labels: { [STACK_LABEL]: "blog" } };
  const stack = { ...StackSpec.create({ name: "blog" }), services: [{ spec: own, dependsOn: [], preDeploy: false }] };
  const denial = { code: "NotFound" };
  for (const data of ["LEAK_config", "wrong"].map((guess) => Buffer.from(guess))) {
    await assert.rejects(gate.control.updateFile({ ...config, version, data }, as.other), denial);
    await assert.rejects(gate.control.setFile({ ...config, data }, as.other), denial);
  }
  await assert.rejects(gate.control.planService({ id, spec: own }, as.other), denial);
  await assert.rejects(
    Array.fromAsync(gate.control.deployStack(stackMessages(stack, { dryRun: true }), as.other)),
    (error: Error) => !error.message.includes("LEAK_"),
  );
});
