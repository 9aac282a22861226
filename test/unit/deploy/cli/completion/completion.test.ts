// Tests completion suggestions, and that real shells insert them.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { suggest } from "../../../../../deploy/cli/completion/suggest.ts";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { TOP_LEVEL_COMMANDS, createProgram } from "../../../../../deploy/cli/program.ts";

const BIN = fileURLToPath(new URL("../../../../../deploy/bin", import.meta.url));
const NAMES: Readonly<Record<string, readonly string[]>> = {
  service: ["api", "web"],
  task: ["web.1"],
  node: ["n1", "n2"],
  network: ["app"],
  image: ["web:1", "web:2"],
};

/** Returns the suggestions for the last word. */
async function words(...typed: readonly string[]): Promise<readonly string[]> {
  const context = { signal: new AbortController().signal } as Context;
  const found = await suggest(createProgram(), typed, {
    load: async (noun) => (await TOP_LEVEL_COMMANDS.find(({ name }) => name === noun.name())?.load())?.(noun, context),
    namesOf: (kind) => Promise.resolve(NAMES[kind] ?? []),
  });
  return found.map(({ word }) => word);
}

test("command groups, subcommands and flags come from the command definitions", async () => {
  assert.deepEqual(await words("ser"), ["service"]);
  assert.deepEqual(await words("-H", "unix:///s", "node", "de"), ["demote"]);
  assert.deepEqual(await words("service", "create", "--publ"), ["--publish"]);
  assert.ok((await words("service", "")).includes("create"));
  // Unsupported docker flags are not suggested.
  assert.deepEqual(await words("service", "create", "--isol"), []);
});

test("suggests object names for arguments and flag values", async () => {
  assert.deepEqual(await words("service", "rm", "api", ""), ["api", "web"]);
  assert.deepEqual(await words("service", "logs", ""), ["api", "web", "web.1"]);
  assert.deepEqual(await words("service", "create", "--name", "x", "--network", "a"), ["app"]);
  assert.deepEqual(await words("service", "create", "--network=a"), ["--network=app"]);
  assert.deepEqual(await words("service", "update", "--network-add", ""), ["app"]);
  assert.deepEqual(await words("service", "update", "-d", "--", "w"), ["web"]);
  assert.deepEqual(await words("service", "create", "web:"), ["web:1", "web:2"]);
  assert.deepEqual(await words("swarm", "join-token", "m"), ["manager"]);
});

test("suggests nothing for an unknown command or inside another program's command", async () => {
  for (const typed of [
    ["nowhere", ""],
    ["service", "nowhere", ""],
    ["exec", "web.1", "ls", "-"],
    ["node", "ls", ""],
  ])
    assert.deepEqual(await words(...typed), [], typed.join(" "));
});

/** Returns bash's own completions, with its word breaks applied. */
function inBash(line: string): readonly string[] {
  const script = `source <(tsswarm completion bash)
    COMP_LINE=$1 COMP_POINT=\${#1}; shift
    COMP_WORDS=("$@") COMP_CWORD=$(($# - 1))
    _tsswarm tsswarm && printf '%s\\n' "\${COMPREPLY[@]}"`;
  const broken = line.split(/ +|(?<=[^=:])(?=[=:])|(?<=[=:])(?=[^=:])/);
  const env = { ...process.env, PATH: `${BIN}:${process.env["PATH"] ?? ""}`, TSSWARM_HOST: "unix:///nowhere" };
  const ran = spawnSync("bash", ["-c", script, "bash", line, ...broken], { encoding: "utf8", env });
  assert.equal(ran.stderr, "");
  return ran.stdout.trimEnd().split("\n");
}

test("bash inserts suggestions, also after word break characters", () => {
  assert.deepEqual(inBash("tsswarm service cr"), ["create"]);
  assert.deepEqual(inBash("tsswarm service create --endpoint-mode=vip --publ"), ["--publish"]);
  assert.deepEqual(inBash("tsswarm service rm "), [""], "without a daemon there are no names, and no complaint");
});

test("the other shells parse their scripts, and fish inserts suggestions", (context) => {
  const env = { ...process.env, PATH: `${BIN}:${process.env["PATH"] ?? ""}` };
  const scripts = {
    zsh: "tsswarm completion zsh > $TMPPREFIX-$$ && zsh -n $TMPPREFIX-$$; rm $TMPPREFIX-$$; printf 'create\\tCreate a new service\\n'",
    fish: "tsswarm completion fish | source; complete -C 'tsswarm service cr'",
  };
  for (const [shell, script] of Object.entries(scripts)) {
    const ran = spawnSync(shell, ["-c", script], { encoding: "utf8", env });
    if (ran.error !== undefined) context.diagnostic(`${shell} is not installed: its script was not read`);
    else assert.equal(`${ran.stderr}${ran.stdout}`, "create\tCreate a new service\n", shell);
  }
});
