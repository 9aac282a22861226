// Every denial of a role names a real command, and a real alternative.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readCommandLine } from "../../../../../deploy/cli/command-line.ts";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { TOP_LEVEL_COMMANDS, createProgram } from "../../../../../deploy/cli/program.ts";
import { LOCAL_PERMISSIONS } from "../../../../../deploy/daemon/access/local-permissions.ts";
import { ROUTE_PERMISSIONS } from "../../../../../deploy/daemon/access/route-permissions.ts";
import { CONTROL_PERMISSIONS } from "../../../../../proto/model/users/control-permissions.ts";
import { type SwarmError, errorText } from "../../../../../proto/base/errors.ts";
import { User, UserRole } from "../../../../../proto/gen/users.ts";
import { type CallRule, namingCommand, requirePermission } from "../../../../../proto/model/users/calls.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";

const RULES = [CONTROL_PERMISSIONS, LOCAL_PERMISSIONS, ROUTE_PERMISSIONS].flatMap(Object.values<CallRule>);
const ONLY_IN_DOCKER = /^(plugin|checkpoint|volume update)/;

const program = createProgram();
for (const [at, { load }] of TOP_LEVEL_COMMANDS.entries())
  (await load())(program.commands[at] ?? assert.fail(), { env: {} } as Context, []);

function denial(role: UserRole, rule: CallRule): SwarmError | undefined {
  try {
    requirePermission(normalizeUser(User.fromPartial({ spec: { name: "ann", role } })), rule);
    return undefined;
  } catch (error) {
    return error as SwarmError;
  }
}

for (const role of ["VIEWER", "DEPLOYER"] as const)
  test(`a ${role.toLowerCase()}'s denials name commands, and suggest none that is denied too`, () => {
    const named = RULES.flatMap((rule) => denial(UserRole[role], rule) ?? []).flatMap(({ message }) => {
      const [, command = "", alternatives = ""] =
        /may not run `(.+)`: .*; use `tsswarm (.+)` instead/.exec(message) ?? assert.fail(message);
      return alternatives.split("` or `tsswarm ").map((alternative) => ({ command, alternative }));
    });
    assert.ok(named.length > 100);
    for (const { alternative, command } of named) {
      const words = command
        .replace(/\|.*/, "")
        .replace(/--schedule$/, "$&=@daily")
        .split(" ");
      if (!ONLY_IN_DOCKER.test(command)) readCommandLine(program, [...words, "--help"]);
      assert.equal(readCommandLine(program, alternative.split(" ")).wantsHelp, false, alternative);
      assert.ok(!named.some((other) => other.command === alternative.replace(/ [A-Z].*/, "")), alternative);
    }
  });

test("the CLI names the command that was run, unless only one form of it is denied", () => {
  const text = (rule: CallRule): string => errorText(namingCommand(denial(UserRole.VIEWER, rule), "service scale"));
  assert.match(text(CONTROL_PERMISSIONS.updateService), /^user ann \(viewer\) may not run `service scale`: /);
  assert.match(text(CONTROL_PERMISSIONS.dialNode), /may not run `--node NODE`/);
});

test("the lookup that precedes a container's logs or exec suggests those of a service", () => {
  const error = denial(UserRole.DEPLOYER, ROUTE_PERMISSIONS["GET /containers/{ref}/json"]);
  assert.match(errorText(error), /`tsswarm service logs SERVICE` or `tsswarm exec SERVICE\.1 COMMAND`/);
  assert.match(errorText(namingCommand(error, "logs")), /may not run `logs`: .* `tsswarm service logs SERVICE`/);
});
