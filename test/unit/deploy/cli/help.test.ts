// `--help` lists the common commands first, and its examples are valid command lines.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readCommandLine } from "../../../../deploy/cli/command-line.ts";
import { EXAMPLES } from "../../../../deploy/cli/examples.ts";
import { fullHelpText, helpText, wantsFullHelp } from "../../../../deploy/cli/help.ts";
import { TASKS } from "../../../../deploy/cli/overview.ts";
import { TOP_LEVEL_COMMANDS, createProgram } from "../../../../deploy/cli/program.ts";
import { pathOf } from "../../../../deploy/cli/usage.ts";
import { loadProgram, usageErrorOf } from "../../../support/cli/cli-program.ts";
import { commandsOf } from "../../../support/docs/documents.ts";

const program = await loadProgram();

test("the main help fits on a screen, and starts with the everyday commands", () => {
  const lines = helpText(createProgram(), 80).trimEnd().split("\n");
  assert.ok(lines.length <= 35, `${lines.length} lines`);
  assert.deepEqual(
    lines.filter((line) => line.length > 80),
    [],
  );
  assert.deepEqual(lines.flatMap((line) => /^ {2}(\S+)/.exec(line)?.[1] ?? []).slice(0, 4), [
    "up",
    "status",
    "logs",
    "rollback",
  ]);
  assert.match(lines.at(-1) ?? "", /tsswarm help --all/);
  assert.deepEqual(
    [["--all", "--help"], ["--help", "--all"], ["--help"], ["ps", "--all", "--help"]].map(wantsFullHelp),
    [true, true, false, false],
  );
});

test("the main help names only commands that exist", () => {
  const names = TASKS.flatMap(([, summaries]) => Object.keys(summaries));
  assert.deepEqual(
    names.filter((name) => TOP_LEVEL_COMMANDS.every((each) => each.name !== name)),
    [],
  );
});

test("the full help lists each command once, common ones first, without loading any", () => {
  const help = fullHelpText(createProgram(), 80);
  assert.deepEqual(help.match(/^\S.*:$/gm), [
    "Common Commands:",
    "Management Commands:",
    "Commands:",
    "Global Options:",
    "Examples:",
  ]);
  const listed = help.slice(0, help.indexOf("Global Options:")).match(/(?<=^ {2})\S+/gm) ?? [];
  assert.deepEqual(listed.slice(0, 4), ["up", "status", "logs", "rollback"]);
  assert.deepEqual(listed.toSorted(), TOP_LEVEL_COMMANDS.map(({ name }) => name).sort());
});

test("each example parses, and runs the command that it documents", () => {
  for (const [path, examples] of Object.entries(EXAMPLES))
    for (const [, line] of examples) {
      const words = commandsOf(line).find(([name]) => name === "tsswarm");
      assert.ok(words !== undefined, line);
      assert.equal(usageErrorOf(program, words.slice(1)), undefined, line);
      const { command, wantsHelp } = readCommandLine(program, words.slice(1));
      assert.ok(!wantsHelp, line);
      if (path !== "") assert.equal(pathOf(command), `tsswarm ${path}`, line);
    }
});

test("a command shows the examples of its shortcut", () => {
  const help = (...words: string[]) => helpText(readCommandLine(program, [...words, "--help"]).command, 80);
  assert.match(help("image", "build"), /\nExamples:\n {2}# .*\n {2}tsswarm build -t app:1 \.\n/);
  assert.doesNotMatch(help("image", "tag"), /Examples:/);
});
