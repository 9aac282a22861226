// The command that an action becomes, and the checks of what a page sends.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import type { Action } from "../../../../../deploy/dashboard/api/actions.ts";
import { STACK_FILE_BYTES_MAX } from "../../../../../deploy/dashboard/api/stack-files.ts";
import { argumentsOf, shellLine } from "../../../../../deploy/dashboard/server/actions/command.ts";
import { HANDLERS, parseAction } from "../../../../../deploy/dashboard/server/actions/handlers.ts";

const service = "web";
const DEPLOY = {
  kind: "deploy",
  stack: "shop",
  files: [{ name: "stdin", text: "" }],
  variables: "",
  prune: false,
} as const;
const AWKWARD = ["", "a b", "it's", '"', "$HOME", "`x`", "a\nb\n", "*", "~", "a;b", "\\", "--force", "é", "#", "=a"];

function lineOf(action: object): string {
  const parsed = parseAction(JSON.stringify(action));
  return shellLine(HANDLERS[parsed.kind].command(parsed));
}

test("each action has its command", () => {
  const cases: readonly (readonly [Action, string])[] = [
    [{ kind: "scale", service, replicas: "3" }, "service update --replicas=3 web"],
    [{ kind: "image", service, image: "a/b:2", canary: "" }, "service update --image=a/b:2 web"],
    [{ kind: "image", service, image: "b", canary: "1" }, "service update --image=b --canary=1 web"],
    [{ kind: "env", service, set: [], remove: ["B"] }, "service update --env-rm=B web"],
    [
      { kind: "limits", service, limits: { "limit-cpu": "", "reserve-memory": "1g" } },
      "service update --limit-cpu=0 --reserve-memory=1g web",
    ],
    [{ kind: "restart", service }, "service update --force web"],
    [{ kind: "run", service }, "service update --force web"],
    [{ kind: "rollback", service, revision: 0 }, "service rollback web"],
    [{ kind: "rollback", service, revision: 4 }, "service rollback --to=4 web"],
    [{ kind: "promote", service }, "service promote web"],
    [{ kind: "pause", service }, "service pause web"],
    [{ kind: "resume", service }, "service resume web"],
    [{ kind: "drain", node: "w1" }, "node drain --wait w1"],
    [{ kind: "activate", node: "w1" }, "node update --availability=active w1"],
    [{ ...DEPLOY, prune: true }, "stack deploy --compose-file=- --prune shop < stack.yml"],
    [{ ...DEPLOY, stack: "--build" }, "stack deploy --compose-file=- -- --build < stack.yml"],
  ];
  for (const [action, expected] of cases) assert.equal(lineOf(action), `tsswarm ${expected}`);
  assert.equal(
    lineOf({ kind: "env", service, set: [["A", "password"]], remove: [] }),
    'A="${A?}" tsswarm service update --env-add=A web',
  );
  assert.match(
    lineOf({ ...DEPLOY, variables: "# note\nA=1\r\n\nB=x y" }),
    /^A="\$\{A\?\}" B="\$\{B\?\}" tsswarm stack /,
  );
});

test("a shell reads the displayed command as the arguments that run", () => {
  const set = AWKWARD.map((value, index) => [`V${index}`, value] as const);
  const command = {
    ...HANDLERS.env.command({ kind: "env", service: "-a b", set, remove: AWKWARD }),
    variables: set.map(([name]) => name),
  };
  const values = set.map(([name]) => `"$${name}"`).join(" ");
  const script = `tsswarm() { printf '%s\\0' "$@" ${values}; }; ${shellLine(command)}`;
  const printed = execFileSync("sh", ["-c", script], { encoding: "utf8", env: Object.fromEntries(set) })
    .split("\0")
    .slice(0, -1);
  assert.deepEqual(printed, [...argumentsOf(command), ...AWKWARD]);
});

test("only the listed limits become flags", () => {
  const limits = { "limit-pids": "5", "env-file": "x" };
  assert.equal(lineOf({ kind: "limits", service, limits }), "tsswarm service update --limit-pids=5 web");
});

test("invalid actions are rejected with the reason", () => {
  const env = (...set: unknown[]): object => ({ kind: "env", service, set, remove: [] });
  const cases: readonly (readonly [object, RegExp])[] = [
    [{ kind: "constructor" }, /invalid action/],
    [{ kind: "rm", service }, /invalid action/],
    [{ kind: "scale", service, replicas: ["1"] }, /invalid action/],
    [{ kind: "rollback", service, revision: -1 }, /invalid action/],
    [env(["HOME"]), /invalid action/],
    [env(["", "c"]), /has no name/],
    [env(["A=B", "c"]), /cannot contain =/],
    [env(["KEY", "<hidden>"]), /KEY: <hidden> is a placeholder/],
    [env(["KEY", "a\0"]), /zero byte/],
    [env(...Array.from({ length: 1_001 }, () => ["A", ""])), /at most 1000/],
    [
      { ...DEPLOY, files: ["a", "b"].map((name) => ({ name, text: "é".repeat(STACK_FILE_BYTES_MAX / 4 + 1) })) },
      /stack file is larger than 512KiB/,
    ],
    [{ ...DEPLOY, variables: "A=1\nHOME" }, /line 2: it must be NAME=VALUE/],
  ];
  for (const [action, message] of cases) assert.throws(() => lineOf(action), { code: "InvalidArgument", message });
});
