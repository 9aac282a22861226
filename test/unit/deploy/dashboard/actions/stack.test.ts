// The editor's check, and the actions on a deployed stack.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import type { Action, ActionItem } from "../../../../../deploy/dashboard/api/actions.ts";
import type { DeployAction } from "../../../../../deploy/dashboard/api/stack-files.ts";
import type { StreamContext } from "../../../../../deploy/dashboard/server/handlers.ts";
import { STACK_FILE_STREAMS } from "../../../../../deploy/dashboard/server/views/stack-files.ts";
import { checkLossesConfirmed } from "../../../../../manager/lifecycle/services/confirm-losses.ts";
import { checkConfirmed } from "../../../../../manager/lifecycle/services/data-changes.ts";
import { preconditionError } from "../../../../../proto/base/errors.ts";
import { PlanServiceResponse, type UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { StoredSource } from "../../../../../proto/gen/stack-versions.ts";
import { type DeployStackRequest, Deployment } from "../../../../../proto/gen/stacks.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { receiveStack } from "../../../../../proto/rpc/stack-messages.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { RecordingDaemon } from "./recording-daemon.ts";

const WEB = "services:\n  web:\n    image: web\n";

function deployOf(text: string): DeployAction {
  return { kind: "deploy", stack: "shop", files: [{ name: "stdin", text }], variables: "", prune: false };
}

/** Has a stack with a network, a stored version, and a deploy in progress until something is written. */
function daemonWith(source: Partial<StoredSource> = {}): RecordingDaemon {
  const daemon = new RecordingDaemon();
  const { watchDeployment } = daemon.control;
  const deployment = Deployment.create({ state: DeploymentState.DEPLOYING });
  const stored = { versions: [], differences: [], source: StoredSource.encode(StoredSource.create(source)).finish() };
  Object.assign(daemon.control, {
    getStackVersions: () => Promise.resolve(stored),
    listNetworks: () => ReadableStream.from([{ networks: [{ spec: { name: "shop_default" } }] }]),
    watchDeployment: (...call: Parameters<typeof watchDeployment>) =>
      daemon.calls.length === 0 ? ReadableStream.from([{ deployment, steps: [] }]) : watchDeployment(...call),
  });
  return daemon;
}

function contextOf({ control }: RecordingDaemon): StreamContext {
  return { client: { control: () => Promise.resolve(control) }, signal: new AbortController().signal } as StreamContext;
}

async function run(daemon: RecordingDaemon, action: Action): Promise<readonly ActionItem[]> {
  const planned = (await daemon.serve(action)).at(-1);
  assert.equal(planned?.type, "plan", JSON.stringify(planned));
  return daemon.serve(action, { token: planned.plan.token, typedName: "shop" });
}

test("the check reports an error's file and line apart from its message", async () => {
  const cases = [
    ["    ports: [1\n    user: a: b", 5, /./],
    ["    typo: 1", 4, /typo/],
    ["    deploy:\r\n      replicas: many", 5, /replicas/],
    ["    hostname: $NAME", 4, /variable NAME is not set/],
    ["    env_file: vars", 4, /local file "vars"/],
    ["    networks: [none2]", 4, /none2/],
  ] as const;
  const check = (text: string) => {
    const files = [
      { name: "a.yml", text: WEB },
      { name: "../b:7.yml", text: WEB + text },
    ];
    const action = JSON.stringify({ ...deployOf(""), files });
    return Array.fromAsync(STACK_FILE_STREAMS.stackCheck(contextOf(new RecordingDaemon()), { action }));
  };
  assert.deepEqual(await check(""), []);
  for (const [text, expected, pattern] of cases) {
    const [{ file, line, message } = assert.fail(text)] = await check(text);
    assert.deepEqual([file, line], ["../b:7.yml", expected], message);
    assert.match(message, pattern);
    assert.doesNotMatch(message, /\.yml/);
  }
});

test("a removal, a cancellation and the deploy of a stored version write what their commands write", async () => {
  const text = `${WEB}    privileged: true\n    profiles: [extra]\n`;
  const source = { allow: ["privileged", "fs.read=/"], profiles: ["extra"], resolveImage: "never" };
  const cases = [
    [{ kind: "remove-stack", stack: "shop" }, "removeStack"],
    [{ kind: "cancel-deploy", stack: "shop" }, "cancelDeployment"],
    [{ ...deployOf(text), version: 1, allow: true }, "deployStack"],
    [{ ...deployOf(text), version: 1, ignore: "privileged, gpus" }, "deployStack"],
  ] as const;
  for (const [action, method] of cases) {
    const [page, cli] = [daemonWith(source), new RecordingDaemon()];
    const [shown] = await run(page, action);
    assert.equal(shown?.type, "command");
    assert.deepEqual(shown.command.match(/--allow\S*/g), "allow" in action ? ["--allow=privileged"] : null);
    const words = shown.command.replace(" < stack.yml", "").split(" ").slice(1);
    const { err } = await runCommand(words, {
      control: cli.control,
      local: cli.local,
      stdin: Readable.from(Buffer.from(text)),
    });
    const expected = cli.requestsOf(method);
    assert.notEqual(expected.length, 0, err);
    const plain = (requests: unknown): string => JSON.stringify(requests).replace(/"requestId":"\w+"/, "");
    assert.equal(plain(page.requestsOf(method).slice(-expected.length)), plain(expected));
  }
});

test("a deploy that ends backups needs the stack's name typed, and then confirms that to the managers", async () => {
  const daemon = daemonWith();
  const dataChanges = "volume shop_db is still in use, but its backups end";
  const accepted: unknown[] = [];
  Object.assign(daemon.control, {
    async *deployStack(requests: AsyncIterable<DeployStackRequest>) {
      const { options } = await receiveStack(requests);
      if (!options.dryRun) checkConfirmed([dataChanges], options.dataChanges);
      if (!options.dryRun) accepted.push(options.dataChanges);
      yield { steps: [], warnings: [], obstacles: [], dataChanges };
    },
  });
  const shown = (await daemon.serve(deployOf(WEB))).at(-1);
  assert.equal(shown?.type, "plan");
  assert.deepEqual(shown.plan.loss, { name: "shop", text: dataChanges });
  assert.match(JSON.stringify(await daemon.serve(deployOf(WEB), { token: shown.plan.token })), /type shop to confirm/);
  assert.deepEqual(accepted, []);
  await daemon.serve(deployOf(WEB), { token: shown.plan.token, typedName: "shop" });
  assert.deepEqual(accepted, [dataChanges]);
});

test("a service's rollback that ends backups needs its name typed, and then confirms that to the managers", async () => {
  const daemon = new RecordingDaemon();
  const losses = "volume db is still in use, but its backups end";
  const accepted: unknown[] = [];
  Object.assign(daemon.control, {
    planService: () => Promise.resolve(PlanServiceResponse.create({ losses })),
    updateService: ({ confirmedLosses: confirmed }: UpdateServiceRequest) =>
      Promise.try(() => {
        checkLossesConfirmed([losses], { command: "service rollback", confirmed });
        accepted.push(confirmed);
        return { warnings: [] };
      }),
  });
  const action = { kind: "rollback", service: "web", revision: 0 } as const;
  const shown = (await daemon.serve(action)).at(-1);
  assert.equal(shown?.type, "plan");
  assert.match(JSON.stringify(await daemon.serve(action, { token: shown.plan.token })), /type web to confirm/);
  assert.deepEqual(accepted, []);
  await daemon.serve(action, { token: shown.plan.token, typedName: "web" });
  assert.deepEqual(accepted, [losses]);
});

test("an edit is not planned without the variables and options of its version", async () => {
  const items = await daemonWith().serve({ ...deployOf(WEB), version: 1 });
  assert.match(JSON.stringify(items.at(-1)), /release 1 of stack shop is no longer stored/);
});

test("the dry runs of `up` do not make a rejected deploy count as accepted", async () => {
  const daemon = daemonWith({ up: true, resolveImage: "never" });
  Object.assign(daemon.control, {
    async *deployStack(requests: AsyncIterable<DeployStackRequest>) {
      if (!(await receiveStack(requests)).options.dryRun) throw preconditionError("busy");
      yield { steps: [], warnings: [], obstacles: [] };
    },
  });
  assert.deepEqual((await run(daemon, { ...deployOf(WEB), version: 1 })).at(-1), {
    type: "result",
    result: { kind: "rejected", error: { code: "FailedPrecondition", message: "busy" } },
  });
});

test("the check and the deploy of a pasted file use the stack's stored variables", async () => {
  const daemon = daemonWith();
  const stored = { variables: { values: { NAME: "stored" } }, revision: "r1" };
  Object.assign(daemon.control, { getStackVariables: () => Promise.resolve(stored) });
  const action = deployOf(`${WEB}    hostname: $NAME\n    env_file: .env\n`);
  const problems = STACK_FILE_STREAMS.stackCheck(contextOf(daemon), { action: JSON.stringify(action) });
  assert.deepEqual(await Array.fromAsync(problems), []);
  await daemon.serve(action);
  assert.match(JSON.stringify(daemon.requestsOf("deployStack")), /"env":\["NAME=stored"\]/);
});
