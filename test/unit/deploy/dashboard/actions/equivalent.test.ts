// The command that the page shows for an action sends the same requests as the action, and rejects the same values.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { Readable } from "node:stream";
import { test } from "node:test";
import type { Action, ActionItem } from "../../../../../deploy/dashboard/api/actions.ts";
import { type CommandOutcome, runCommand } from "../../../../support/cli/run-command.ts";
import { RecordingDaemon } from "./recording-daemon.ts";

const service = "web";
const file = "services:\n  api:\n    image: api:$TAG\n";
const data = btoa(file);
const VALUES = { A: "it's\n=", B: "", NEW: "$A" };
const ACTIONS: readonly Action[] = [
  { kind: "scale", service, replicas: "0" },
  { kind: "image", service, image: "web:1", canary: "" },
  { kind: "image", service, image: "web:2", canary: "1" },
  { kind: "env", service, set: Object.entries(VALUES), remove: ["B", "C", "NONE"] },
  { kind: "limits", service, limits: { "limit-cpu": "", "limit-memory": "1g", "limit-pids": "-1" } },
  { kind: "limits", service, limits: { "limit-memory": "", "reserve-cpu": "0.5", "reserve-memory": "8m" } },
  ...(["restart", "run", "promote", "pause", "resume"] as const).map((kind) => ({ kind, service })),
  { kind: "rollback", service, revision: 0 },
  { kind: "rollback", service, revision: 4 },
  { kind: "scale", service, replicas: "3", endsAutoscaling: true },
  { kind: "autoscale", service, fields: { max: "9", cpu: "0.5", "down-delay": "" } },
  { kind: "route", service, route: "", fields: { host: "new.test", port: "81" }, drop: [], add: "sticky" },
  { kind: "route", service, route: "b.test", fields: { port: "81" }, drop: ["compress"], add: "" },
  { kind: "route", service, route: "a.test", fields: { path: "/app", tls: "" }, drop: [], add: "exact" },
  { kind: "remove-route", service, route: "b.test" },
  { kind: "maintenance", service, route: "b.test", enabled: true },
  { kind: "maintenance", service, route: "b.test", enabled: false },
  { kind: "remove-service", service },
  { kind: "create-file", noun: "secret", name: "key", stack: "shop", data },
  { kind: "create-file", noun: "config", name: "key", stack: "", data },
  { kind: "set-file", noun: "secret", name: "key", version: 1, data },
  { kind: "set-file", noun: "config", name: "key", version: 1, data },
  { kind: "labels", node: "w1", set: [["zone", "a=b c"]], remove: ["tier"] },
  { kind: "drain", node: "w1" },
  { kind: "activate", node: "w1" },
  { kind: "deploy", stack: "shop", files: [{ name: "stdin", text: file }], variables: "TAG=1", prune: false },
  {
    kind: "deploy",
    stack: "shop",
    files: [{ name: "stdin", text: file }],
    variables: "TAG=1",
    prune: true,
    message: "fix it",
  },
];

/** A shell splits the command, as it does for a user who pastes it. */
function runShown(item: ActionItem | undefined, { control, local }: RecordingDaemon): Promise<CommandOutcome> {
  assert.equal(item?.type, "command");
  const script = `tsswarm() { printf '%s\\0' "$TAG" "$@"; }; ${item.command.replace(/ < \S+$/, "")}`;
  const [TAG = "", ...words] = execFileSync("sh", ["-c", script], { encoding: "utf8", env: { ...VALUES, TAG: "1" } })
    .split("\0")
    .slice(0, -1);
  return runCommand(words, {
    control,
    local,
    stdin: Readable.from(Buffer.from(file)),
    env: { ...VALUES, TAG, DOCKER_CONFIG: `${import.meta.dirname}/none` },
  });
}

function withoutRequestIds(calls: unknown): unknown {
  return JSON.parse(JSON.stringify(calls, (key, value: unknown) => (key === "requestId" ? value !== "" : value)));
}

test("an action sends the requests of its command", async () => {
  const compare = async (action: Action): Promise<void> => {
    const [page, cli] = [new RecordingDaemon(), new RecordingDaemon()];
    const [shown, planned] = await page.serve(action);
    assert.equal(planned?.type, "plan", JSON.stringify(planned));
    const planCalls = page.calls.splice(0).length;
    await page.serve(action, { token: planned.plan.token, typedName: planned.plan.loss?.name ?? "" });
    const { err } = await runShown(shown, cli);
    assert.match(
      cli.calls.map(([method]) => method).join(),
      /(create|set)File|setRouteMaintenance|removeService|updateService|steerUpdate|updateNode|deployStack/,
      err,
    );
    // Only a page knows which version its user edited.
    const edited = action.kind === "set-file" ? { replaces: action.version } : {};
    const expected = cli.calls.map(([method, request]): unknown => [
      method,
      method === "setFile" ? { ...(request as object), ...edited } : request,
    ]);
    // A run starts by planning again.
    assert.deepEqual(withoutRequestIds(page.calls.slice(planCalls)), withoutRequestIds(expected));
  };
  // The dashboard limits the number of concurrent plans.
  for (let at = 0; at < ACTIONS.length; at += 10) await Promise.all(ACTIONS.slice(at, at + 10).map(compare));
});

test("an invalid value gets the error of its command", async () => {
  const limits = ["limit-cpu", "limit-memory", "limit-pids", "reserve-cpu", "reserve-memory"];
  const actions: readonly Action[] = [
    { kind: "scale", service, replicas: "" },
    { kind: "scale", service, replicas: "-1" },
    { kind: "image", service, image: "", canary: "" },
    { kind: "image", service, image: "web:2", canary: "0" },
    { kind: "autoscale", service, fields: { cpu: "lots" } },
    ...limits.map((name): Action => ({ kind: "limits", service, limits: { [name]: "lots" } })),
  ];
  for (const action of actions) {
    const [shown, last] = await new RecordingDaemon().serve(action);
    const [message] = (await runShown(shown, new RecordingDaemon())).err.split("\n");
    assert.deepEqual(last, {
      type: "result",
      result: { kind: "rejected", error: { code: "InvalidArgument", message } },
    });
  }
});
