// What the actions for settings keep, conceal and reject.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Action } from "../../../../../deploy/dashboard/api/actions.ts";
import { contentChanges } from "../../../../../deploy/dashboard/server/actions/file/content.ts";
import {
  ListServicesResponse,
  PlanServiceResponse,
  type UpdateServiceRequest,
} from "../../../../../proto/gen/control.ts";
import { UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";
import { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { parseRoute, printRoute } from "../../../../../proto/model/routes/text.ts";
import { RecordingDaemon } from "./recording-daemon.ts";

const service = "web";
const ROUTE = { kind: "route", service, route: "c.test", fields: { port: "81" }, drop: [], add: "" } as const;
const SECRET = { kind: "set-file", noun: "secret", name: "key", version: 1, data: btoa("hunter2") } as const;

async function run(action: Action): Promise<{ shown: string; spec: UpdateServiceRequest["spec"] }> {
  const daemon = new RecordingDaemon();
  const [, planned] = await daemon.serve(action);
  assert.equal(planned?.type, "plan");
  const shown = JSON.stringify([planned, await daemon.serve(action, { token: planned.plan.token })]);
  return { shown, spec: (daemon.requestsOf("updateService") as UpdateServiceRequest[])[0]?.spec };
}

test("a route keeps its tokens, and its command neither shows them nor can overwrite them", async () => {
  const { shown, spec } = await run(ROUTE);
  assert.deepEqual(spec?.routes?.routes.map(printRoute), [
    "a.test:80,host=b.test,tls=internal,basic-auth=users,compress",
    "c.test:81,forward-auth=auth:80/?key=hunter2,request-header=x-token:hunter2",
  ]);
  assert.doesNotMatch(shown, /hunter2/);
  const options = /--route-add='c.test:81,(.*?)'/.exec(shown)?.[1]?.split(",");
  assert.equal(options?.length, 2);
  for (const option of options) assert.throws(() => parseRoute(`c.test:81,${option}`), /must be/);
});

test("autoscaling keeps the targets that were not edited, without rounding", async () => {
  const { spec } = await run({ kind: "autoscale", service, fields: { max: "9" } });
  assert.partialDeepStrictEqual(spec?.autoscale, { min: 1, max: 9, memoryBytes: 123_456_789, downDelayMs: 90_000 });
});

test("only the token of a secret's plan depends on its value", async () => {
  for (const action of [SECRET, { ...SECRET, kind: "create-file", stack: "" }] as const) {
    const plans = await Promise.all(
      [action, { ...action, data: btoa("a longer\nvalue") }].map((each) => new RecordingDaemon().serve(each)),
    );
    assert.notDeepEqual(plans[0], plans[1]);
    assert.equal(new Set(plans.map((items) => JSON.stringify(items).replace(/"token":".*?"/, ""))).size, 1);
  }
});

test("edits that would lose or damage a setting are rejected", async () => {
  const cases: readonly (readonly [Action, RegExp])[] = [
    [{ ...ROUTE, fields: { host: "a.test" } }, /already has the route a.test/],
    [{ ...ROUTE, route: "", fields: { host: "A.test", port: "80" } }, /already has the route a.test/],
    [{ ...ROUTE, route: "gone.test" }, /has no route gone.test/],
    [{ ...SECRET, version: 0 }, /changed after you opened it/],
    [{ ...SECRET, name: "f1" }, /changed after you opened it/],
    [{ ...SECRET, data: "not base64" }, /invalid action/],
    [{ ...SECRET, data: "" }, /must not be empty/],
    [{ ...SECRET, data: btoa("x".repeat(512_001)) }, /exceed 500 KiB/],
    [{ kind: "labels", node: "w1", set: [["a=b", ""]], remove: [] }, /invalid label name/],
  ];
  for (const [action, message] of cases) {
    const last = (await new RecordingDaemon().serve(action)).at(-1);
    assert.ok(last?.type === "result" && last.result.kind === "rejected");
    assert.match(last.result.error.message, message);
  }
});

test("a config's plan lists its changed lines, up to a limit", () => {
  const changes = (before: string, after: string): readonly string[] =>
    contentChanges({ before: Buffer.from(before), after: Buffer.from(after) });
  assert.deepEqual(changes("a\nb\nc\nd", "new\na\nB\nc"), [
    "+ line 1: new",
    "- line 2: b",
    "+ line 3: B",
    "- line 4: d",
  ]);
  assert.deepEqual(changes("a", "\0\0"), ["~ content: 1 bytes -> 2 bytes"]);
  assert.deepEqual(changes("a\n".repeat(500_000), "b\n".repeat(500_000)).slice(400), ["~ further lines"]);
});

test("the plan of a rollback shows no tokens of routes", async () => {
  const daemon = new RecordingDaemon();
  const routes = ["a.test:80,request-header=x-token:hunter2", "b.test:80,forward-auth=auth:80/?key=hunter2"];
  const differences = specDifferences(undefined, ServiceSpec.create({ routes: { routes: routes.map(parseRoute) } }));
  Object.assign(daemon.control, { planService: () => Promise.resolve(PlanServiceResponse.create({ differences })) });
  const shown = JSON.stringify(await daemon.serve({ kind: "rollback", service, revision: 0 }));
  assert.match(shown, /routes: a.test.*routes: b.test/);
  assert.doesNotMatch(shown, /hunter2/);
});

test("a secret's plan says that it continues a paused update", async () => {
  const daemon = new RecordingDaemon();
  const spec = { name: service, task: { container: { secrets: [{ name: "key" }] } } };
  const services = [{ service: { spec, updateStatus: { state: UpdateStatus_State.PAUSED } } }];
  Object.assign(daemon.control, {
    listServices: () => ReadableStream.from([ListServicesResponse.create({ services })]),
  });
  assert.match(JSON.stringify(await daemon.serve(SECRET)), /web: restarts, and its paused update continues/);
});
